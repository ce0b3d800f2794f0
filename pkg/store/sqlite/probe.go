package sqlite

import (
	"context"

	"likectl/pkg/store"
)

var _ store.WriteProber = (*Store)(nil)

// flip runs twice in a transaction to dirty a page without changing the row.
// SQLite skips the write for an update that changes nothing.
const flip statement = "UPDATE likectl_meta SET epoch = -epoch WHERE id = 1"

// ProbeWrite implements [store.WriteProber] with a transaction of one page.
func (s *Store) ProbeWrite(ctx context.Context) error {
	return s.write(ctx, "probe a write", func(ctx context.Context, c *conn) error {
		if err := c.exec(ctx, flip, 1); err != nil {
			return err
		}
		return c.exec(ctx, flip, 1)
	})
}
