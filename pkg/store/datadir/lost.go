package datadir

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/store/sqlstore/tables"
)

// This file notices that a folder no longer has the database or the secret that it was served with.

// embeddedTraces names the files that exist only beside an SQLite database. They identify the folders of the first
// releases, which have no [Served] record.
var embeddedTraces = []string{"kafka", "feed-end.json", "likes.db-wal", "likes.db.open"}

// HasDatabase reports whether a folder's SQLite file is neither missing nor empty.
func HasDatabase(folder string) bool {
	info, err := os.Stat(DatabaseIn(folder))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) // opening the file reports the cause
	}
	return info.Size() > 0
}

// CheckDatabase fails if a folder has had an SQLite database, and has none now. Call it before SQLite makes a new one.
func CheckDatabase(folder string) error {
	if HasDatabase(folder) {
		return nil
	}
	last, err := LastServed(folder)
	if err != nil {
		return err
	}
	trace := last.traceOfDatabase(folder)
	if trace == "" {
		return nil
	}
	if pid := Holder(folder); pid != 0 {
		return usageerr.Errorf("the database %s is missing or empty, but process %d may still read its likes; do not stop that process yet; "+
			"rescue them as in docs/backup.md#a-deleted-file", DatabaseIn(folder), pid)
	}
	return usageerr.Errorf("the database %s is missing or empty, although %s shows that the folder has had one; nothing was changed; "+
		"put the file back, or restore a backup as in docs/backup.md#restore-a-backup; "+
		"to start anew without its likes, name a new folder with --data, or delete everything in %s except the file secret",
		DatabaseIn(folder), trace, folder)
}

func (s Served) embedded() bool { return s.ID != "" && s.Postgres == "" }

// traceOfDatabase returns the path of a file that shows that the folder has had an SQLite database, or "".
func (s Served) traceOfDatabase(folder string) string {
	if s.embedded() {
		return ServedIn(folder)
	}
	for _, name := range embeddedTraces {
		path := filepath.Join(folder, name)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// CheckStore fails if a folder's SQLite database is not the one that the folder has served.
func CheckStore(ctx context.Context, folder string, db tables.Store) error {
	last, err := LastServed(folder)
	if err != nil || !last.embedded() {
		return err
	}
	id, err := Identity(ctx, db)
	if err != nil {
		return err
	}
	key, err := db.HashKey(ctx)
	if err != nil {
		return err
	}
	renewed := last.ID == Fingerprint(key[:]) // earlier releases did not record a new identity
	if last.ID == id || renewed {
		return nil
	}
	return usageerr.Errorf("the database %s is store %s, but this folder belongs to store %s; nothing was changed; "+
		"put the right file back, or restore a backup as in docs/backup.md#restore-a-backup; "+
		"to use this file instead, move it and the file secret into a new folder", DatabaseIn(folder), id, last.ID)
}

// Claim records the store that a command has made in a folder. The record of a service on Postgres stays.
func Claim(folder, id string) error {
	last, err := LastServed(folder)
	if err != nil || last.Postgres != "" {
		return err
	}
	last.ID = id
	return last.Record(folder)
}

// SecretLost reports whether a folder has a database, but not the secret that it was served with.
func SecretLost(folder string) bool {
	_, err := LoadSecret(folder)
	last, _ := LastServed(folder)
	return errors.Is(err, fs.ErrNotExist) && HasDatabase(folder) && last.Secret == "" // otherwise [CheckSecret] applies
}

// WarnOfLostSecret logs a warning if [SecretLost] is true. Call it before the folder is opened, which makes a new secret.
func WarnOfLostSecret(folder string, log *slog.Logger) {
	if SecretLost(folder) {
		log.Warn("the data folder has a database but no secret, so a new one is made; earlier tokens get 401, and earlier receipts "+
			"cannot be verified; no like is lost; if you have a copy of the file, put it back and restart", "file", SecretIn(folder))
	}
}
