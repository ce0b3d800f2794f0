package main

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
)

func init() {
	addSteps((*walk).useStrayFile, (*walk).serveOlderFile, (*walk).serveNewerFile, (*walk).rotateSecret, (*walk).rollBack)
}

// withFile stops the server, and runs f with an edited configuration.
func (w *walk) withFile(edit func(string) string, f func()) {
	usual, err := os.ReadFile(filepath.Join(w.dir, "walk.yaml"))
	require.NoError(w.t, err)
	w.stop(os.Interrupt)
	w.writeFile("walk.yaml", edit(string(usual)))
	f()
	w.stop(os.Interrupt)
	w.checkRecorded() // before a server records the rules again
	w.writeFile("walk.yaml", string(usual))
}

// useStrayFile gives commands and a worker a file in which likes and saves exclude each other, and which has another policy.
func (w *walk) useStrayFile() {
	if w.external {
		return
	}
	user, item := w.name("collector"), w.pick(w.items...)
	row := strings.Join([]string{user, item, time.Now().Format(time.RFC3339)}, ",")
	w.withFile(strings.NewReplacer("score: loved", "group: loved", "refuse_own: [likes]", "registered: true").Replace, func() {
		w.importLines("likes", "user_id,item_id,liked_at,counter", row+",likes", row+",saves")
		w.run("reconcile", "--all")
		w.checkRecorded()
		w.startWorker()
	})
	w.model.write(edge{user, item, "likes"}, true)
	w.model.write(edge{user, item, "saves"}, true)
}

// serveOlderFile starts a server with a file that has only the backends, or with none. It must serve as any other, and change
// no rule.
func (w *walk) serveOlderFile() {
	if w.external {
		return
	}
	older := func(usual string) string {
		return strings.Replace(usual, walkConfig, walkBackends+"limits: {enabled: false}\nlog: {format: json}\n", 1)
	}
	w.withoutFile = w.random.IntN(2) == 0
	w.withFile(older, func() {
		w.checkCounts()
		w.traffic(w.randomEdge)
		w.until(`"hidden":true`, "GET", "/v1/likers?item_type=post&counter=down&item_id="+w.items[0]+"&user_id="+w.users[0], "")
	})
	w.withoutFile = false
}

// serveNewerFile starts a canary with further protections. They must outlast it, whatever follows.
func (w *walk) serveNewerFile() {
	if w.external {
		return
	}
	newer := strings.NewReplacer(
		"limits: {enabled: false}", "limits: {enabled: false, like: [{limit: 77777, window: 1m}]}",
		"changes: {enabled: true}", "changes: {enabled: true, retention: 7d}",
	)
	w.canaryRules = []string{`"limits.like":[{"limit":77777,`, `"change_retention":604800000000000`}
	w.withFile(newer.Replace, func() {
		w.checkCounts()
		w.traffic(w.randomEdge)
	})
}

// rotateSecret takes the manual's three steps, and returns to the first one in between, as a late instance does.
func (w *walk) rotateSecret() {
	w.start()
	old, fresh := w.secret, fmt.Sprintf("%064x", w.random.Uint64())
	oldAsText := old
	if old == "" {
		file, err := os.ReadFile(filepath.Join(w.dir, w.data, "secret"))
		require.NoError(w.t, err)
		oldAsText = hex.EncodeToString(file)
	}
	restart := func(first, second string) {
		w.stop([]os.Signal{os.Interrupt, os.Kill}[w.random.IntN(2)])
		w.secret = first
		w.secondSecret = second
		w.start()
	}

	for _, step := range [][2]string{{old, fresh}, {fresh, oldAsText}, {old, fresh}, {fresh, oldAsText}} {
		restart(step[0], step[1])
		w.checkCounts() // with the old token
	}
	w.checkChanges()

	oldToken := w.token
	w.token = ""
	restart(fresh, "")
	w.traffic(w.randomEdge)
	response, err := fleet.Client{Token: oldToken}.Send(w.t.Context(), "GET", "http://"+w.api+countOf(w.items[0]), "")
	require.NoError(w.t, err)
	require.Equal(w.t, "401 Unauthorized", response.StatusLine)
	require.NoFileExists(w.t, filepath.Join(w.dir, w.data, "secret"))
}

// rollBack switches to a target that has one restriction and lacks all other rules, and returns. In between, the server
// restarts with its usual file.
func (w *walk) rollBack() {
	if w.external || w.tier == 5 {
		return
	}
	from, to := w.tier, w.tier-1
	if from == 1 {
		to = 2
	}
	target, unregistered := fmt.Sprint("tier: ", to, walkBackends, "items: {registered: true}"), countOf(w.name("/unregistered"))+"&user_id="+w.users[0]
	w.start()
	w.migrateTo(target, "start", "cutover")
	w.checkRecorded()
	w.stop(os.Interrupt)
	w.start()
	w.until("404 Not Found", "GET", unregistered, "")
	w.run("migrate", "rollback", "--execute")
	w.until("200 OK", "GET", unregistered, "")
}
