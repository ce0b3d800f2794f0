package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestRules_AWithdrawnCanaryLeavesNone(t *testing.T) {
	t.Parallel()
	const counters = "counters: {heart: {id: 10, kind: set}, star: {id: 11, kind: set}}"
	s, file := onPostgres(t, "", containers.SharedPostgres(t).Database(t), textIDs+counters)
	s.start()
	s.writeFile("both.csv", "user_id,item_type,item_id,counter\nann,post,a,heart\nann,post,a,star\nbob,post,b,star\n")
	s.run("import", "both.csv")
	before := s.run("export")

	canary := newService(t, 1)
	require.NoError(t, os.Mkdir(canary.dir+"/data", 0o700))
	secret, err := os.ReadFile(s.dir + "/data/secret")
	require.NoError(t, err)
	canary.writeFile("data/secret", string(secret))
	withGroup := strings.ReplaceAll(file, "kind: set", "kind: set, group: mood")
	canary.restartWith(withGroup + "changes: {enabled: true}")
	require.Contains(t, s.fails(1, "reconcile", "--all"), "different rules")
	require.Contains(t, s.fails(2, "merge-users", "--from", "bob", "--into", "ann"), "different rules")
	require.Contains(t, s.fails(2, "merge-items", "--from", "post:b", "--into", "post:a"), "different rules")
	s.must(s.beginDirect("erase", "--user", "cy")())

	canary.stop(os.Interrupt)
	_, _ = s.beginDirect("reconcile", "--all")() // it is refused until the rules are recorded again
	s.awaitLog(s.log, "recorded the rules again")
	s.must(s.beginDirect("reconcile", "--all")())
	require.Equal(t, before, s.run("export"))

	// Users have voted in secret meanwhile, and the canary's other protections stay too.
	s.restartWith(file)
	s.answers(`"hidden":true`, "GET", "/v1/likers?item_type=post&item_id=a&counter=star&user_id=bob", "")
	s.answers("200 OK", "GET", "/v1/changes", "")

	s.restartWith(withGroup)
	require.Contains(t, s.must(s.beginDirect("reconcile", "--all")()), "cleared 1 vote")
}

func TestRules_ACanaryKeepsNoInstanceFromRestarting(t *testing.T) {
	t.Parallel()
	s, file := onPostgres(t, "", containers.SharedPostgres(t).Database(t), "")
	s.start()
	canary := newService(t, 1)
	canary.data = s.dir + "/canary"
	s.shell("mkdir -m 700 canary && cp -p data/secret canary")
	canary.restartWith(file + "limits: {service: [{limit: 3, window: 1h}]}\nchanges: {retention: 7d}")

	s.stop(os.Kill)
	s.start()
	s.until("429", "POST", "/v1/like", firstLike)

	canary.stop(os.Interrupt)
	s.restartWith(file + s.linesToUndo())
	s.restartWith(file)
	for range 5 {
		s.answers("200 OK", "POST", "/v1/like", firstLike)
	}
}
