package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// TestOneOfTwoDatabasesIsRestored to a time before partitions were added. The other one must count nothing twice.
func TestOneOfTwoDatabasesIsRestored(t *testing.T) {
	longtest.Only(t, "commands")
	t.Parallel()
	const inFirst, inSecond = "2", "1" // items in the slots 103 and 149
	first := containers.StartPostgres(t).Database(t)
	second := containers.StartPostgres(t)
	s, narrow := onPostgres(t, containers.StartKafka(t).Addr(), first, "")
	clusters := fmt.Sprintf(`clusters: [{dsn: %q, slots: "0-127"}, {dsn: %q, slots: "128-255"}]`, first, second.DSN("postgres"))
	narrow = strings.Replace(narrow, fmt.Sprintf("dsn: %q", first), clusters, 1)
	topic, wide := widen(narrow)
	s.writeFile("walk.yaml", narrow)
	s.run("schema", "up")
	likeBoth := func(user int) {
		s.start()
		for _, item := range []string{inFirst, inSecond} {
			s.like(fmt.Sprint(user), item)
			s.until(`{"status":"`, "POST", "/v1/view", fmt.Sprintf(`{"item_type":"post","item_id":%q,"event_id":"%v"}`, item, likes.NewEventID(time.Now())))
			s.until(fmt.Sprintf(`"likes":%d,"views":%[1]d}`, user), "GET", "/v1/count?item_type=post&counter_types=likes,views&item_id="+item, "")
		}
	}
	likeBoth(1)
	s.stop(os.Interrupt)
	backup := second.BackUp(t)
	likeBoth(2)
	s.migrateTo(wide, "run")
	likeBoth(3)
	s.stop(os.Interrupt)
	backup.Restore(t)

	s.writeFile("walk.yaml", wide)
	require.Contains(t, s.direct("reconcile", "--from-log", "--closed-topic", topic), "bound 1 database")
	likeBoth(4)
	require.Contains(t, s.direct("reconcile", "--from-log", "--dry-run"), "all of it is there")

	for _, command := range []string{"schema up", "slots move --slots 5 --to 1 --dry-run", "slots spread --undo --dry-run", "slots clean --dry-run"} {
		require.Regexp(t, "working on postgres .*, postgres "+second.Addr(), s.direct(strings.Fields(command)...))
	}
	require.Contains(t, s.direct("dlq", "replay"), "working on topic wide-")
}
