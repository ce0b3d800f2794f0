package logrecord

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// AppendTo writes mutations that already have timestamps directly to the log. It is for commands that bypass
// the service. If it fails, some mutations may have been appended, and it is safe to repeat the call.
func AppendTo(ctx context.Context, log store.Log, l shard.Layout, ms []likes.Mutation, headers map[string]string) error {
	now := time.Now()
	// Aggregators assume that a record's time is in the past. Backdate it,
	// because this process's clock may be ahead.
	passed := now.Add(-time.Minute)
	for ms := range slices.Chunk(ms, likes.MaxApply) { // each chunk is far below Kafka's limit on the size of a batch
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
