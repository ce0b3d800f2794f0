package logtier

import (
	"context"

	"likectl/pkg/deadletter"
	"likectl/pkg/event"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func appendKey(b []byte, item likes.Item) []byte { return event.AppendKey(b, item) }

func parseKey(key []byte) (likes.Item, error) { return event.ParseKey(key) }

func appendEvent(b []byte, m likes.Mutation) []byte {
	return event.Append(b, event.Of(m, likes.EventID{}, "", 0))
}

func appendDeadLetter(ctx context.Context, dead store.Log, topic string, partition int, r store.Record, reason error) error {
	return deadletter.Append(ctx, dead, []deadletter.Letter{deadletter.Of(topic, partition, r, reason)})
}
