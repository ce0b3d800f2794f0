package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/pkg/config"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/store/datadir"
)

// runDatedBackup adds a backup to a folder. It deletes old ones only afterwards, so that failures never empty the folder.
func runDatedBackup(ctx context.Context, out, errOut io.Writer, o backupOptions) error {
	if err := os.MkdirAll(o.dir, 0o700); err != nil {
		return fmt.Errorf("no backup was written: %w", err)
	}
	began := time.Now().Truncate(time.Second)
	o.path = filepath.Join(o.dir, backup.DatedName(began))
	sum, err := runBackup(ctx, out, errOut, o)
	if o.keep == 0 {
		return err
	}
	if err != nil {
		return withAdviceOnSpace(err, o)
	}
	found, err := backup.FindExpired(o.dir, sum.Header.Store(), began, o.keep)
	warnOfSpared(errOut, found)
	for _, path := range found.Expired {
		if failure := os.Remove(path); failure != nil {
			err = errors.Join(err, failure)
			continue
		}
		_, _ = fmt.Fprintln(errOut, "deleted", path)
	}
	if err != nil {
		return fmt.Errorf("the backup is complete, but older ones remain; delete them yourself: %w", err)
	}
	return checkRetention(o.keep, sum.Header)
}

// checkRetention fails if backups are kept for longer than the store's erasure receipts promise. It runs last, so that the
// mistake does not leave a service without backups.
func checkRetention(keep time.Duration, h backup.Header) error {
	promised := cmp.Or(h.Policy.BackupRetention, config.Default().Erase.BackupRetention)
	if keep <= promised {
		return nil
	}
	return fmt.Errorf("the backup is complete, but --keep is %v, and receipts promise that no backup has an erased user after %v; "+
		"lower --keep, or raise erase.backup_retention on the servers", new(cli.Days(keep)), new(cli.Days(promised)))
}

func warnOfSpared(w io.Writer, found backup.Expiry) {
	warn := func(paths []string, why string) {
		for _, path := range paths {
			_, _ = fmt.Fprintf(w, "warning: %s is kept, because %s\n", path, why)
		}
	}
	warn(found.LastOfOthers, "it is the last backup of another store; restore it if that store was lost, and otherwise delete it")
	warn(found.BeforeJump, "the clock may have jumped since then; if the date is right, a backup in three days deletes it")
	warn(found.Future, "it is dated in the future; check the clock, and delete the file in time, since it keeps erased users")
}

// predictExpired opens no store, and goes by the one that the data folder has served.
func predictExpired(o backupOptions) (backup.Expiry, error) {
	last, _ := datadir.LastServed(o.Config.Data) // without a record, the newest backup decides
	return backup.FindExpired(o.dir, last.ID, time.Now(), o.keep)
}

func withAdviceOnSpace(failure error, o backupOptions) error {
	if !errors.Is(failure, syscall.ENOSPC) {
		return failure
	}
	found, _ := predictExpired(o)
	if len(found.Expired) == 0 {
		return failure
	}
	return fmt.Errorf("%w; expired backups are deleted only after a new one; to make room, list them with --dry-run, "+
		"and delete all but your newest backup", failure)
}

func listExpired(out, errOut io.Writer, o backupOptions) error {
	found, err := predictExpired(o)
	if err != nil {
		return err
	}
	warnOfSpared(errOut, found)
	expired := found.Expired
	if o.output == cli.JSON {
		return json.NewEncoder(out).Encode(map[string][]string{"would_delete": append([]string{}, expired...)})
	}
	for _, path := range expired {
		_, _ = fmt.Fprintln(out, "would delete", path)
	}
	_, err = fmt.Fprintln(out, "dry run: nothing was written or deleted")
	return err
}
