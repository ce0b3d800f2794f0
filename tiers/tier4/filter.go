package tier4

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier4/bloomfilter"
)

// Filter implements [bloomfilter.Database].
func (l *Ledger) Filter() *bloomfilter.Filter { return l.cfg.Filter }

// HasFilter reports whether there is a Bloom filter of the edges.
func (l *Ledger) HasFilter() bool { return l.cfg.Filter != nil }

// Position implements [bloomfilter.Database].
func (l *Ledger) Position(ctx context.Context, flush bool) (likes.Epoch, []int64, error) {
	snap, err := l.ReadCounts(ctx, store.CountQuery{Topic: l.cfg.Topic, Partitions: l.partitions(), Redo: flush})
	if err != nil {
		return 0, nil, err
	}
	return l.filterEpoch(&snap), snap.Next, l.writeRedo(ctx, snap.Redo)
}

// Restarts implements [bloomfilter.Database].
func (l *Ledger) Restarts(ctx context.Context, epoch likes.Epoch) (bloomfilter.Restarts, error) {
	db := l.cfg.Server
	if db == nil {
		return bloomfilter.Restarts{}, nil
	}
	return db.Restarts(ctx, l.cfg.Topic, epoch)
}

// filterEpoch returns the epoch that a Bloom filter must have to be valid for a snapshot. It returns 0 while another topic
// is allowed to change edges (see turns.go), because the filters do not include that topic's windows.
func (l *Ledger) filterEpoch(snap *store.CountSnapshot) likes.Epoch {
	if !l.hasTurn(snap) {
		return 0
	}
	return snap.Epoch
}

// Absent reports which edges were certainly not stored when the call began, according to the Bloom filter.
func (l *Ledger) Absent(ctx context.Context, edges []likes.Edge) []bool {
	absent := make([]bool, len(edges))
	if !l.cfg.Filter.Usable() {
		return absent
	}
	var parts set[int]
	for _, e := range edges {
		parts.add(l.cfg.Layout.Partition(e))
	}
	snap, err := l.ReadCounts(ctx, store.CountQuery{Topic: l.cfg.Topic, Partitions: parts.list})
	if err != nil {
		return absent
	}
	var filtered int64
	for i, a := range l.cfg.Filter.Lookup(ctx, edges) {
		absent[i] = a.Absent(l.filterEpoch(&snap), snap.Next[parts.at[l.cfg.Layout.Partition(edges[i])]])
		filtered += one(absent[i])
	}
	l.cfg.Looked(ForRead, int(filtered), 0)
	return absent
}

// consult checks the Bloom filter for each lookup that the wanted function selects, and stores the answer in the lookup.
func (l *Ledger) consult(ctx context.Context, all []*lookup, wanted func(*lookup) bool) {
	some := slices.DeleteFunc(slices.Clone(all), func(e *lookup) bool { return !wanted(e) })
	for i, a := range l.cfg.Filter.Lookup(ctx, edgesOf(some)) {
		some[i].filter = a
	}
}
