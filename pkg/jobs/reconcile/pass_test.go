package reconcile_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
)

// onDisk returns a store in which each like costs one of 3,000 disk reads a second. Its items have 80 likes, except the large ones.
func onDisk(large int64) *metered {
	m := &metered{stored: map[store.Key]int64{}, perRow: time.Second / 3000}
	for id := int64(1); id <= 10_000; id++ {
		m.stored[key(id)] = 80
		if id <= large {
			m.stored[key(id)] = 10_000
		}
	}
	return m
}

func TestTheScheduleTakesAHundredthOfASlowDisk(t *testing.T) {
	m := onDisk(0)
	m.schedule(t, 3, time.Hour)
	require.Less(t, m.busy, time.Hour/100)
	require.Greater(t, m.busy, time.Hour/200)
	require.Less(t, m.longest, 50*time.Millisecond)
	require.Equal(t, 12, m.recounted[key(1)], "what was written comes first")
	require.Len(t, m.compared, len(m.stored), "the cache entries of the others are still checked")
	high := 0
	for k := range m.recounted {
		if k.Item.ID > 5000 {
			high++
		}
	}
	require.Greater(t, high, len(m.recounted)/4, "the end of a pass starves no keys")
}

func TestLargeItemsOnDiskDoNotUseUpAPass(t *testing.T) {
	m := onDisk(50)
	m.schedule(t, 1, time.Hour)
	require.Equal(t, time.Second, m.longest)
	require.Equal(t, 12, m.timeouts, "one in each pass")
	require.Less(t, m.busy, time.Hour/100)
	require.Greater(t, len(m.recounted), 400)
	require.Contains(t, m.log.String(), "`likectl reconcile --all` checks them")
}
