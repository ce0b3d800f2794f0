package containers_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestAModelDiskCountsAndDelaysOperations(t *testing.T) {
	pg := containers.StartPostgresOnModelDisk(t, "shared_buffers=1MB", "autovacuum=off", "max_parallel_workers_per_gather=0")
	conn := connect(t, pg.DSN("postgres"))
	// run returns a statement's operations and its duration. A busy machine can only lengthen that.
	run := func(statement string) (containers.DiskOperations, time.Duration) {
		before, err := pg.Disk.Operations()
		require.NoError(t, err)
		began := time.Now()
		_, err = conn.Exec(t.Context(), statement)
		require.NoError(t, err)
		took := time.Since(began)
		after, err := pg.Disk.Operations()
		require.NoError(t, err)
		return containers.DiskOperations{Reads: after.Reads - before.Reads, Writes: after.Writes - before.Writes, Flushes: after.Flushes - before.Flushes}, took
	}

	const pages, scattered = 4000, 200
	filled, _ := run("create table notes with (fillfactor = 10) as select repeat('x', 1000) from generate_series(1, 4000)")
	require.Positive(t, filled.Flushes)
	require.GreaterOrEqual(t, filled.Writes, int64(pages/17))
	inSequence, _ := run("select count(*) from notes")
	require.InDelta(t, pages/16, inSequence.Reads, 100, "16 adjacent pages are one operation")

	const everyTwentieth = "select count(*) from notes where ctid = any(array(select format('(%s,1)', n)::tid from generate_series(0, 3999, 20) n))"
	run("set enable_seqscan = off")
	for _, speed := range []containers.DiskSpeed{{Latency: time.Millisecond}, {IOPS: 1000}} {
		require.NoError(t, pg.Disk.SetSpeed(speed))
		atRandom, took := run(everyTwentieth)
		require.InDelta(t, scattered+50, atRandom.Reads, 70)
		require.GreaterOrEqual(t, took, time.Duration(atRandom.Reads-10)*time.Millisecond/2, "%+v", speed)
	}
}
