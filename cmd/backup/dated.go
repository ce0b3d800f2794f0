package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"likectl/migrate/backup"
)

// runDated adds a backup to a folder. It deletes old ones only afterwards, so that failures never empty the folder.
func runDated(ctx context.Context, out, errOut io.Writer, o options) error {
	if err := os.MkdirAll(o.dir, 0o700); err != nil {
		return fmt.Errorf("no backup was written: %w", err)
	}
	began := time.Now().Truncate(time.Second)
	o.path = filepath.Join(o.dir, backup.DatedName(began))
	if err := run(ctx, out, errOut, o); err != nil || o.keep == 0 {
		return err
	}
	deleted, err := backup.DeleteBefore(o.dir, began.Add(-o.keep))
	for _, path := range deleted {
		_, _ = fmt.Fprintln(errOut, "deleted", path)
	}
	if err != nil {
		return fmt.Errorf("the backup is complete, but older ones remain; delete them yourself: %w", err)
	}
	return nil
}
