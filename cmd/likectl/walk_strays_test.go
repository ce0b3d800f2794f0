package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

func init() { addSteps((*walk).useStrayFile, (*walk).serveOlderFile, (*walk).rollBack) }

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

// serveOlderFile starts a server with a file that has only the backends. It must serve as any other, and change no rule.
func (w *walk) serveOlderFile() {
	if w.external {
		return
	}
	older := func(usual string) string {
		return strings.Replace(usual, walkConfig, walkBackends+"limits: {enabled: false}\nlog: {format: json}\n", 1)
	}
	w.withFile(older, func() {
		w.checkCounts()
		w.traffic(w.randomEdge)
		w.until(`"hidden":true`, "GET", "/v1/likers?item_type=post&counter=down&item_id="+w.items[0]+"&user_id="+w.users[0], "")
	})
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
