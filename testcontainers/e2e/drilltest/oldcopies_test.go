package drilltest_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	harness "likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

const coveringIndex = "create index concurrently edges_covering on edges (counter, item_type, item_id, user_id) include (liked, clock, liked_at)"

// This logs a minute of a slot move, with and without the index that the manual advises.
func TestOldStoreCopies(t *testing.T) {
	longtest.Only(t, "copies")
	s := onSlowDisk(t, 3)
	second := containers.SharedPostgres(t).Database(t)
	s.config["postgres"] = keys{"clusters": []keys{{"dsn": s.dsn, "slots": "0-255"}, {"dsn": second}}}
	s.run(t, "schema", "up")
	s.start(t, 1)

	plainMove := s.watchSlotMove(t, "a slot move", second)
	began := time.Now()
	query(t, s.dsn, coveringIndex)
	query(t, s.dsn, "vacuum edges")
	t.Logf("the index took %.0f s and %d MB", time.Since(began).Seconds(), number(t, s.dsn, "pg_relation_size('edges_covering') >> 20"))
	coveredMove := s.watchSlotMove(t, "a slot move with the index", second)
	require.Less(t, coveredMove, plainMove/5)
}

// watchSlotMove begins to move half of the slots, and takes that back.
func (s *agedService) watchSlotMove(t *testing.T, name, target string) float64 {
	t.Helper()
	move := harness.Program{Bin: s.bin}.Command(t.Context(), append([]string{"slots", "move", "--slots", "128-255", "--to", "1"}, s.flags(t)...)...)
	move.Stderr = t.Output()
	require.NoError(t, move.Start())
	copied := func() int64 { return number(t, target, "select count(*) from edges") }
	require.Eventually(t, func() bool { return copied() > 0 }, patience, time.Second)
	misses := s.watchCopy(t, name, copied)
	require.NoError(t, move.Process.Signal(os.Interrupt))
	require.Error(t, move.Wait())
	query(t, target, "truncate edges, counters") // faster than `slots clean`
	s.run(t, "slots", "move", "--abort")
	return misses
}

// watchCopy returns the buffer misses for each copied like.
func (s *agedService) watchCopy(t *testing.T, name string, copied func() int64) float64 {
	t.Helper()
	s.emptyPageCache(t)
	rowsBefore := copied()
	missesBefore := s.bufferMisses(t)
	began := time.Now()
	wait(t, time.Minute)
	rows := float64(copied() - rowsBefore)
	misses := float64(s.bufferMisses(t) - missesBefore)
	require.Positive(t, rows, name)
	t.Logf("%s: %.0f likes a second, %.2f buffer misses for each", name, rows/time.Since(began).Seconds(), misses/rows)
	return misses / rows
}
