package sqlite

import (
	"context"

	"likectl/pkg/store"
)

var _ store.WriteProber = (*Store)(nil)

// flip negates the epoch. ProbeWrite runs it twice, which forces a page write but leaves the row as it was. A single
// update to the same value would not work, because SQLite would skip the write.
const flip statement = "UPDATE likectl_meta SET epoch = -epoch WHERE id = 1"

// ProbeWrite implements [store.WriteProber] with a transaction that writes one page.
func (s *Store) ProbeWrite(ctx context.Context) error {
	return s.write(ctx, "probe a write", func(ctx context.Context, c *conn) error {
		if err := c.exec(ctx, flip, 1); err != nil {
			return err
		}
		return c.exec(ctx, flip, 1)
	})
}
