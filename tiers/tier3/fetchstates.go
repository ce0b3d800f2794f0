package tier3

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/reactioncache"
)

// readAfterRecents reads the clocks of only those edges that have a recent operation to be compared with. An index has the
// states of the others, whereas each clock of a long history costs a read from the disk.
func (f *edgeFetch) readAfterRecents(ctx context.Context, set *trustedSet) {
	f.readRecents(ctx)
	fallback.ForEach(f.readSet(set), func(database int, at []int) {
		histories, ok := f.Databases[database].Sets.(reactioncache.HistoryReader)
		indexed := ok && histories.IndexedByItem(ctx)

		var withClock, withoutClock []int
		for _, i := range at {
			if indexed && f.newestRecent(i) == (edge{}) {
				withoutClock = append(withoutClock, i)
			} else {
				withClock = append(withClock, i)
			}
		}

		if len(withClock) > 0 {
			f.readFiltered(ctx, database, withClock)
		}
		if len(withoutClock) > 0 {
			f.readStates(ctx, database, histories, withoutClock)
		}
	})
}

func (f *edgeFetch) readStates(ctx context.Context, database int, histories reactioncache.HistoryReader, at []int) {
	rows := make([]likes.Register, len(at))
	err := f.on(ctx, database, func(ctx context.Context, _ Store) error {
		return histories.States(ctx, localcache.Pick(f.keys, at), rows)
	})
	f.setStored(at, rows, err)
}
