package instanceid

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/clock"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
)

// register hands out ids like a database, and can be down. It uses virtual time.
type register struct {
	mu     sync.Mutex
	away   bool
	holder [store.InstanceIDs]string
	until  [store.InstanceIDs]time.Time
	lives  []time.Duration
}

func (r *register) LeaseInstance(_ context.Context, ask store.InstanceAsk) (uint16, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.away {
		return 0, likes.Errorf(likes.ErrUnavailable, "the database is away")
	}
	r.lives = append(r.lives, ask.TTL)
	free := -1
	for id := range r.holder {
		if r.holder[id] == ask.Holder {
			free = id
			break
		}
		if free < 0 && time.Since(r.until[id]) > ask.Rest {
			free = id
		}
	}
	r.holder[free], r.until[free] = ask.Holder, time.Now().Add(ask.TTL)
	return uint16(free), nil //nolint:gosec // of 512
}

func (r *register) LeaveInstance(_ context.Context, holder string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.holder {
		if r.holder[id] == holder {
			r.holder[id], r.until[id] = "", time.Now()
		}
	}
	return nil
}

func (r *register) set(away bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.away = away
}

// owner returns whose an id is by the database.
func (r *register) owner(id uint16) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().After(r.until[id]) {
		return ""
	}
	return r.holder[id]
}

func TestAnInstanceHoldsItsIDForAsLongAsItMayAndNoLonger(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		ids, clk := &register{}, clock.NewUnheld()
		var log bytes.Buffer
		logger, opened := slog.New(slog.NewTextHandler(&log, nil)), &lifecycle.Stack{}
		ids.set(true)
		Hold(t.Context(), opened, ids, clk, true, logger)
		require.Zero(t, clk.Held())
		synctest.Wait()
		require.Contains(t, log.String(), "has no id yet")
		time.Sleep(time.Minute)
		require.Zero(t, clk.Held())
		ids.set(false)
		time.Sleep(retryDelay)
		synctest.Wait()
		require.Greater(t, clk.Held(), minLeaseTTL-time.Minute)
		mine := ids.owner(clk.Instance())
		require.NotEmpty(t, mine)

		// It is its own for longer the longer it has lived, up to a bound.
		time.Sleep(4 * time.Hour)
		synctest.Wait()
		require.Equal(t, maxLeaseTTL, ids.lives[len(ids.lives)-1])
		require.Equal(t, minLeaseTTL, ids.lives[0])
		require.Greater(t, clk.Held(), maxLeaseTTL-time.Minute)
		first := clk.Instance()

		// While the database is down: no longer than the database has it so.
		ids.set(true)
		away := time.Now()
		for clk.Held() > 0 {
			require.Equal(t, mine, ids.owner(first), "after %v", time.Since(away))
			time.Sleep(time.Second)
		}
		require.Greater(t, time.Since(away), maxLeaseTTL*9/10)
		time.Sleep(10 * time.Minute)
		require.Zero(t, clk.Held())
		synctest.Wait()
		require.Equal(t, 1, strings.Count(log.String(), "has ended; likes are refused"))

		// Another one has it by then.
		ids.set(false)
		ids.mu.Lock()
		ids.holder[first], ids.until[first] = "another", time.Now().Add(time.Hour)
		ids.mu.Unlock()
		time.Sleep(retryDelay)
		synctest.Wait()
		require.Positive(t, clk.Held())
		require.NotEqual(t, first, clk.Instance())

		second := clk.Instance()
		require.NoError(t, opened.Close(t.Context(), logger))
		require.Empty(t, ids.owner(second), "it is given back")
	})
}
