package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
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

	standby.FailOver(t)
	s.like("3", "2")
	s.until(`"user_id":"3"`, "GET", "/v1/likers?item_type=post&item_id=2", "")
	require.Contains(t, s.doctor(), advice)
	s.awaitLog(s.log, "has lost the record of a migration")
	s.stop(os.Interrupt)
	s.start()
	s.awaitLog(s.log, advice)

	s.must(s.beginDirect("reconcile", "--from-log", "--closed-topic", topic)())
	s.awaitLikes("1", 2)
	require.NotContains(t, s.doctor(), advice)
}
