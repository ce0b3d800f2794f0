package preload_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/memory"
)

// coldDatabase takes a second for the blocks of the users up to slowUsers.
type coldDatabase struct {
	visibility.RowSource
	spares    coalesce.Spares
	slowUsers likes.UserID
}

func (d coldDatabase) SpareReads() coalesce.Spares { return d.spares }

func (d coldDatabase) Preload(_ context.Context, q store.PreloadQuery) (store.PreloadRows, error) {
	if q.BlocksOf[0] <= d.slowUsers {
		time.Sleep(time.Second)
	}
	return store.PreloadRows{}, nil
}

func TestAHeldStatementDoesNotDelayAnotherPage(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		concurrency := likes.UserID(max(1, runtime.GOMAXPROCS(0)/2))
		db := coldDatabase{spares: coalesce.NewSpares(1), slowUsers: concurrency}
		guard, err := visibility.New(visibility.Config{Source: memory.New(), Rows: db, Journal: journal.New(), Cache: time.Hour, Stale: time.Hour, MaxEntries: 1000})
		require.NoError(t, err)
		loader := preload.New(preload.Config{Sources: []preload.Database{{Primary: db}}, Guard: guard})

		var held sync.WaitGroup
		defer held.Wait()
		for user := range concurrency {
			held.Go(func() { loader.Load(t.Context(), []preload.Want{{BlocksOf: 1 + user}}) })
			synctest.Wait()
		}

		began := time.Now()
		loader.Load(t.Context(), []preload.Want{{BlocksOf: 1 + concurrency}})
		require.Less(t, time.Since(began), time.Millisecond)
	})
}
