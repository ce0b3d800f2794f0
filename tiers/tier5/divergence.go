package tier5

import (
	"context"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// Divergence describes how a sample of like and save counters differs between two regions.
type Divergence struct {
	// Compared is the sample size. Diverged is the number of counters that differ between the regions. It excludes
	// counters that changed between two reads, since their likes may still be in transit. Likes is the sum of the
	// differences.
	Compared, Diverged int
	Likes              int64
}

// Diverge compares about n counters, half of them chosen in each region. Those that differ are read
// again after a pause.
func Diverge(ctx context.Context, a, b *Stores, n int, pause time.Duration) (d Divergence, err error) {
	var keys []store.Key
	for _, s := range []*Stores{a, b} {
		for _, db := range s.Databases {
			some, _, err := db.SampleCounts(ctx, max(1, n/2/len(s.Databases)))
			if err != nil {
				return d, fmt.Errorf("region %s: %w", s.Region, err)
			}
			keys = append(keys, some...)
		}
	}
	slices.SortFunc(keys, store.Key.Compare)
	keys = slices.Compact(keys)
	d.Compared = len(keys)
	before, err := differing(ctx, a, b, keys)
	if err != nil || len(before) == 0 {
		return d, err
	}
	if err := retry.Sleep(ctx, pause); err != nil {
		return d, err
	}
	after, err := differing(ctx, a, b, keys)
	for k, both := range after {
		if both == before[k] {
			d.Diverged++
			d.Likes += max(both[0].N, both[1].N) - min(both[0].N, both[1].N)
		}
	}
	return d, err
}

func differing(ctx context.Context, a, b *Stores, keys []store.Key) (map[store.Key][2]store.Counted, error) {
	here, err := a.Counts(ctx, keys)
	if err != nil {
		return nil, err
	}
	there, err := b.Counts(ctx, keys)
	if err != nil {
		return nil, err
	}
	found := map[store.Key][2]store.Counted{}
	for i, k := range keys {
		if here[i].N != there[i].N {
			found[k] = [2]store.Counted{here[i], there[i]}
		}
	}
	return found, nil
}
