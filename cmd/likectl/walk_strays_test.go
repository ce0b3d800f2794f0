package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

func init() { addSteps((*walk).useStrayFile, (*walk).rollBack) }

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

// rollBack switches to a target that has one restriction and lacks all other rules, and returns. In between, a server is
// refused with that target, and starts with its usual file.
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
	w.withFile(func(string) string { return target }, func() {
		w.tier = to
		require.Contains(w.t, w.refusal(target), "likers.owner")
		w.tier = from
	})
	w.start()
	w.until("404 Not Found", "GET", unregistered, "")
	w.run("migrate", "rollback", "--execute")
	w.until("200 OK", "GET", unregistered, "")
}
