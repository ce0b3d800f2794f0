package event

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
)

// AppendTo appends replays to a log, each to its partition, for those who write beside the
// service. After an error some of them may be there; repeating the call is safe.
func AppendTo(ctx context.Context, log store.Log, l shard.Layout, ms []likes.Mutation, headers map[string]string) error {
	now := time.Now()
	// Aggregators take a record's time for an instant that has surely passed, and this process
	// does not know how far its clock is ahead.
	passed := now.Add(-time.Minute)
	for ms := range slices.Chunk(ms, likes.MaxApply) { // far below a broker's limit for a batch
		byPartition := map[int][]store.Record{}
		for _, m := range ms {
			id := m.Event
			if m.Op != likes.Add {
				id = likes.NewEventID(now)
			}
			p := l.Partition(m.Edge)
			byPartition[p] = append(byPartition[p], store.Record{
				Time: passed, Key: AppendKey(nil, m.Edge.Item), Value: Append(nil, Of(m, id, "", 0)), Headers: headers,
			})
		}
		parts := make([]store.Part, 0, len(byPartition))
		for p, rs := range byPartition {
			parts = append(parts, store.Part{Partition: p, Records: rs})
		}
		log.Append(ctx, parts)
		for _, p := range parts {
			if p.Err != nil {
				return p.Err
			}
		}
	}
	return nil
}
