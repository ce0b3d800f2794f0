package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"likectl/cmd/cli"
	"likectl/migrate/backup"
	"likectl/pkg/config"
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
	expired, err := backup.DatedBefore(o.dir, began.Add(-o.keep))
	for _, path := range expired {
		if failure := os.Remove(path); failure != nil {
			err = errors.Join(err, failure)
			continue
		}
		_, _ = fmt.Fprintln(errOut, "deleted", path)
	}
	if err != nil {
		return fmt.Errorf("the backup is complete, but older ones remain; delete them yourself: %w", err)
	}
	return nil
}

// warnOfRetention warns if backups are kept for longer than the store's erasure receipts promise.
func warnOfRetention(w io.Writer, keep time.Duration, h backup.Header) {
	promised := cmp.Or(h.Policy.BackupRetention, config.Default().Erase.BackupRetention)
	if keep > promised {
		_, _ = fmt.Fprintf(w, "warning: --keep is %v, but receipts promise that no backup has an erased user after %v; "+
			"lower --keep, or raise erase.backup_retention on the servers\n", new(cli.Days(keep)), new(cli.Days(promised)))
	}
}

func listExpired(out io.Writer, o options) error {
	expired, err := backup.DatedBefore(o.dir, time.Now().Add(-o.keep))
	if err != nil {
		return err
	}
	if o.output == cli.JSON {
		return json.NewEncoder(out).Encode(map[string][]string{"would_delete": append([]string{}, expired...)})
	}
	for _, path := range expired {
		_, _ = fmt.Fprintln(out, "would delete", path)
	}
	_, err = fmt.Fprintln(out, "dry run: nothing was written or deleted")
	return err
}
