package backup_test

import (
	"bytes"
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/suites/storetest"
)

// hugeRegisters claim to have a quadrillion edges, and end after 100 pages.
type hugeRegisters struct {
	store.Registers
	pages int
}

func (*hugeRegisters) EstimateRows(context.Context) (int64, error) { return 1e15, nil }

func (r *hugeRegisters) Scan(_ context.Context, _ []byte, limit int) (rs []store.SlotEdge, next []byte, err error) {
	r.pages++
	if r.pages < 100 {
		next = []byte{1}
	}
	return make([]store.SlotEdge, limit), next, nil
}

func TestABackupThatWouldOutlastItsLimitIsRefused(t *testing.T) {
	s, registers := source(shard.Map{}, openSQLite(t)), new(hugeRegisters)
	s.Registers = registers
	s.Limit = forecast.Limit{Time: time.Microsecond, Name: "the retention", Advice: "use other tools"}
	var file bytes.Buffer
	require.ErrorIs(t, s.Write(t.Context(), &file), forecast.ErrTooSlow)
	require.Less(t, registers.pages, 10)
	_, err := check(file.Bytes())
	require.ErrorContains(t, err, "about 1000000000000000 rows", "a server's client gets the reason")
	require.ErrorContains(t, err, "use other tools")
}

func TestABackupFailsIfItsVotesHaveExpired(t *testing.T) {
	s, log := source(shard.Map{}, openSQLite(t)), storetest.NewMemoryLog(1)
	flush := func(context.Context) ([]int64, error) { return []int64{0}, nil }
	s.Votes = backup.Votes{Groups: writerules.Groups{likes.Likes: {likes.Saves}}, Log: log, Flush: flush}
	s.Registers = busyRegisters{meanwhile: func() {
		log.Append(t.Context(), []store.Part{{Records: make([]store.Record, 2)}})
		require.NoError(t, log.Expire(t.Context(), 0, 1))
	}}
	require.ErrorContains(t, s.Write(t.Context(), io.Discard), "the log no longer has the votes")
}
