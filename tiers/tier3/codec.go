package tier3

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/tiers/tier3/deadletter"
)

func appendKey(b []byte, item likes.Item) []byte { return logrecord.AppendKey(b, item) }

func parseKey(key []byte) (likes.Item, error) { return logrecord.ParseKey(key) }

func appendEvent(b []byte, m likes.Mutation) []byte {
	return logrecord.Append(b, logrecord.Of(m, likes.EventID{}, "", 0))
}

func appendDeadLetter(ctx context.Context, dead store.Log, topic string, partition int, r store.Record, reason error) error {
	return deadletter.Append(ctx, dead, []deadletter.Letter{deadletter.Of(topic, partition, r, reason)})
}
