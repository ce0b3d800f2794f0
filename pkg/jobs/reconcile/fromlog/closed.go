package fromlog

import (
	"context"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// continuedHeader marks the record that closes a topic, and names the next topic. A restored database may have forgotten both.
const continuedHeader = "likectl-continued-in"

// MarkClosed appends a record to a topic that nobody reads any more, which says where the service has gone on.
func MarkClosed(ctx context.Context, log store.Log, next string) error {
	record := store.Record{Time: time.Now(), Value: []byte("continued in topic " + next), Headers: map[string]string{continuedHeader: next}}
	parts := []store.Part{{Records: []store.Record{record}}}
	log.Append(ctx, parts)
	return parts[0].Err
}

// checkLastRecord finds the record of [MarkClosed] even if no database has reached it.
func (w *Walk) checkLastRecord(ctx context.Context, first store.LogBounds) error {
	if first.End <= first.First {
		return nil
	}
	return retry.Do(ctx, func() error {
		r, err := w.Log.Read(ctx, 0, first.End-1)
		if err != nil {
			return err
		}
		defer func() { _ = r.Close() }() // read-only, so a close error loses nothing
		records, _, err := r.Next(ctx)
		if len(records) > 0 {
			w.sum.ContinuedIn = records[0].Headers[continuedHeader]
		}
		return err
	})
}
