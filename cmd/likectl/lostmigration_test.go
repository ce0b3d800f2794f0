package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
)

func failoverLosesAMigration(t *testing.T, broker string) {
	pg := containers.StartPostgres(t)
	s, narrow := onPostgres(t, broker, pg.DSN("postgres"), "")
	topic, wide := widen(narrow)
	s.start()
	s.like("1", "1")
	s.run("export") // waits for the log
	standby := pg.BackUp(t)
	s.like("2", "1")
	s.migrateTo(wide, "run")
	s.writeFile("walk.yaml", wide)
	advice := "--closed-topic " + topic
	require.NotContains(t, s.doctor(), advice)

	// The database counts as down, so a like waits in the new topic.
	standby.FailOver(t)
	s.awaitLog(s.log, advice)
	s.until("202 ", "POST", "/v1/like", bodyOf(edge{"3", "2", "likes"}))
	s.stop(os.Interrupt)
	require.Contains(t, s.refusesToServe(), advice)

	// An earlier release would have gone on, and applied only the new topic.
	wideTopic, _ := widen(wide)
	require.NoError(t, fleet.SQL(t, pg.DSN("postgres"), "insert into likectl_log (topic, partition) values ('"+wideTopic+"', 0)"))
	require.Contains(t, s.refusesToServe(), advice)
	require.Contains(t, s.doctor(), advice)

	s.run("reconcile", "--from-log", "--closed-topic", topic)
	s.start()
	s.awaitLikes("1", 2)
	s.awaitLikes("2", 1)
	require.NotContains(t, s.doctor(), advice)
}
