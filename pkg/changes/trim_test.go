package changes_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/feedtest"
	"likectl/testcontainers/support/longtest"
)

// watchedPages counts the pages that are read, and the most that one transaction deletes.
type watchedPages struct {
	changes.Database
	readCost          time.Duration
	read, mostDeleted atomic.Int64
}

func (w *watchedPages) ReadRows(ctx context.Context, r outbox.Range, limit int) ([]outbox.Row, error) {
	rows, err := w.Database.ReadRows(ctx, r, limit)
	if r.Table == tables.ChangePages && len(rows) > 1 {
		w.read.Add(int64(len(rows)))
		<-time.After(time.Duration(len(rows)) * w.readCost)
	}
	return rows, err
}

func (w *watchedPages) EditRows(ctx context.Context, e outbox.Edit) (bool, error) {
	for _, r := range e.Delete {
		w.mostDeleted.Store(max(w.mostDeleted.Load(), r.To-r.From+1))
	}
	return w.Database.EditRows(ctx, e)
}

// storePages makes a feed of pages with consecutive ids, which all have the same stamp and size.
func storePages(r feedtest.Rig, pages int64, stamp time.Time, entries int) {
	require.NoError(r.T, r.Feed.Record(r.T.Context()))
	data := binary.BigEndian.AppendUint64(nil, uint64(stamp.UnixMicro()))
	for range entries {
		random := func() int { return 1 + rand.IntN(1<<62) } // Postgres would compress anything else
		e := outbox.Entry{Edge: like(random(), random()).Edge, Clock: likes.Clock(random()), Before: outbox.State(random()), After: outbox.State(random())}
		data = e.Append(data)
	}
	head := fmt.Sprintf(`{"State":{"End":{"Feed":1,"Position":%d,"Stamp":%d}}}`, pages, stamp.UnixMicro())
	rows := []outbox.Row{{Table: tables.ChangeJobs, ID: 1, Data: []byte(head)}}
	for id := int64(1); id <= pages; id++ {
		rows = append(rows, outbox.Row{Table: tables.ChangePages, ID: id, Data: data})
		if len(rows) == 500 || id == pages {
			_, err := r.DB.EditRows(r.T.Context(), outbox.Edit{Put: rows})
			require.NoError(r.T, err)
			rows = nil
		}
	}
}

func countPages(r feedtest.Rig) (n int) {
	require.NoError(r.T, outbox.Walk(r.T.Context(), r.DB, outbox.All(tables.ChangePages), func(outbox.Row) error {
		n++
		return nil
	}))
	return n
}

func inVirtualTime(t *testing.T, test func(t *testing.T, r feedtest.Rig, run func() (stop func()))) {
	bubbletest.Run(t, func(t *testing.T) {
		time.Sleep(time.Until(likes.ClockEpoch().AddDate(1, 0, 0)))
		r := feedtest.SQLite(t)
		r.Feed.Alone = true
		r.Feed.Retention = time.Minute
		test(t, r, func() func() { return r.Go(func(ctx context.Context) { r.Feed.Run(ctx, nil) }) })
	})
}

func TestAnErasureIsPacedAndDelaysNoTrimming(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, r feedtest.Rig, run func() func()) {
		storePages(r, 5000, time.Now().Add(-30*time.Second), 1)
		db := &watchedPages{Database: r.DB, readCost: 5 * time.Millisecond}
		r.Feed.Databases[0] = db
		r.Replay(like(7, 1))
		r.Erase(7, 0)
		run()
		<-time.After(25 * time.Second) // as long as reading all pages takes
		require.InDelta(t, 1200, db.read.Load(), 200)
		<-time.After(15 * time.Second)
		require.Less(t, countPages(r), 5000)
	})
}

func TestAStartWithAWrongClockKeepsTheFeed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, r feedtest.Rig, run func() func()) {
		storePages(r, 3, time.Now(), 1)
		for range 2 {
			stop := run()
			<-time.After(5 * time.Second)
			stop()
			require.Equal(t, 3, countPages(r))
			<-time.After(700 * 24 * time.Hour)
		}
	})
}

func TestPagesFromAWrongClockDoNotStopTheTrimming(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, r feedtest.Rig, run func() func()) {
		storePages(r, 30, time.Now().AddDate(2, 0, 0), 1)
		r.Replay(like(7, 1))
		run()
		<-time.After(30 * time.Second)
		require.Equal(t, 31, countPages(r))
		<-time.After(40 * time.Second)
		require.Zero(t, countPages(r))
	})
}

// At night the feed has 1 GB.
func TestLikesGoOnWhileAFeedIsRemoved(t *testing.T) {
	const entries = 500
	pages := int64(longtest.Pick(8<<20, 1<<30) / entries / outbox.EntrySize)
	remove := func(t *testing.T, r feedtest.Rig) {
		storePages(r, pages, time.Now(), entries)
		removed := make(chan error, 1)
		go func() { removed <- r.Feed.Remove(t.Context()) }()
		var slowest time.Duration
		for user := 1; len(removed) == 0; user++ {
			began := time.Now()
			r.Replay(like(user, 1))
			slowest = max(slowest, time.Since(began))
			<-time.After(5 * time.Millisecond)
		}
		require.NoError(t, <-removed)
		require.Empty(t, stored(r))
		t.Logf("the slowest like took %v", slowest)
	}
	t.Run("sqlite", func(t *testing.T) {
		r := feedtest.SQLite(t)
		db := &watchedPages{Database: r.DB}
		r.Feed.Databases[0] = db
		r.Feed.Alone = true
		remove(t, r)
		require.Equal(t, pages, db.read.Load())
		require.EqualValues(t, 100, db.mostDeleted.Load())
	})
	t.Run("postgres", func(t *testing.T) {
		dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
		remove(t, feedtest.Postgres(t, dsn))
	})
}
