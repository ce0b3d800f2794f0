package sides

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// sampledCounters is how many counters the bounds of ranges are chosen from.
const sampledCounters = 20_000

// Divide implements [migrate.Divisible]. The ranges have about equal numbers of counters.
func (t logged) Divide(ctx context.Context, n int) (bounds []store.Key, err error) {
	if t.Stores.Registers != nil { // registers have no key order
		return nil, nil
	}
	keys, err := t.Sampler.Sample(ctx, sampledCounters)
	slices.SortFunc(keys, store.Key.Compare)
	for i := 1; i < n && len(keys) >= n; i++ {
		bounds = append(bounds, keys[i*len(keys)/n])
	}
	return bounds, err
}

// ScanBetween implements [migrate.Divisible], one database after the other.
func (t logged) ScanBetween(ctx context.Context, from, to store.Key, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error) {
	if to == (store.Key{}) {
		to.Counter = math.MaxInt16
	}
	at := struct {
		Database int32
		After    likes.Edge
	}{After: store.CellOf(from)}
	if cursor != nil {
		if _, err := binary.Decode(cursor, binary.BigEndian, &at); err != nil {
			return nil, nil, err
		}
	}
	if rs, at.After, err = t.database(int(at.Database)).ScanEdges(ctx, at.After, limit); err != nil {
		return nil, nil, err
	}
	home := t.home()
	rs = slices.DeleteFunc(rs, func(r store.SlotEdge) bool {
		return home.Cluster(r.Item) != int(at.Database) || store.KeyOf(r.Edge).Compare(to) >= 0
	})
	if at.After == (likes.Edge{}) || store.KeyOf(at.After).Compare(to) >= 0 {
		if at.Database, at.After = at.Database+1, store.CellOf(from); int(at.Database) == len(t.Stores.Databases) {
			return rs, nil, nil
		}
	}
	next, err = binary.Append(nil, binary.BigEndian, at)
	return rs, next, err
}
