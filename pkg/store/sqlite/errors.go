package sqlite

import (
	"errors"
	"fmt"

	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"

	"likectl/pkg/likes"
)

// refused returns the error for a transaction that failed before its commit. SQLite has rolled that transaction back,
// or never began it.
func (s *Store) refused(op string, err error) error {
	return likes.Errorf(likes.ErrUnavailable, "%s: nothing was applied: %w", op, explain(s.path, err))
}

// failedCommit returns the error for a failed COMMIT. The error is ErrUncertain if the commit may still take effect.
func (s *Store) failedCommit(op string, err error) error {
	if !mayHaveCommitted(err) {
		return s.refused(op, err)
	}
	return likes.Errorf(likes.ErrUncertain, "%s: may have been applied, repeating it is safe: %w", op, explain(s.path, err))
}

// mayHaveCommitted reports whether a failed COMMIT could still take effect. If all of the transaction's frames reached
// the WAL and only a later step failed (fsync or the shared-memory index), crash recovery would apply them. Partly
// written frames fail their checksums and are ignored.
func mayHaveCommitted(err error) bool {
	full := code(err)
	return full&primary != lib.SQLITE_FULL && full&primary != lib.SQLITE_BUSY && full != lib.SQLITE_IOERR_WRITE
}

// primary is the bit mask that extracts SQLite's primary result code from an extended code.
const primary = 0xff

// code returns SQLite's extended result code, 0 if err is not SQLite's.
func code(err error) int {
	var e *sqlite.Error
	if !errors.As(err, &e) {
		return 0
	}
	return e.Code()
}

// explain adds the consequence and the remedy to SQLite's message.
func explain(path string, err error) error {
	kind := code(err) & primary
	if code(err) == lib.SQLITE_IOERR_SHMSIZE { // the WAL's index could not grow
		kind = lib.SQLITE_FULL
	}
	switch kind {
	case lib.SQLITE_CORRUPT, lib.SQLITE_NOTADB:
		return damaged(path, err)
	case lib.SQLITE_FULL:
		return fmt.Errorf("the disk that holds %s is full: what was acknowledged is safe; free some space and repeat (%w)", path, err)
	case lib.SQLITE_BUSY, lib.SQLITE_LOCKED:
		return fmt.Errorf("another program has locked %s: end it (a sqlite3 shell, a backup) and repeat (%w)", path, err)
	case lib.SQLITE_READONLY, lib.SQLITE_PERM, lib.SQLITE_CANTOPEN:
		return fmt.Errorf("%s cannot be opened for writing: check owner and mode of the file and its folder (%w)", path, err)
	case lib.SQLITE_IOERR:
		return fmt.Errorf("the disk that holds %s fails: see the kernel's log (dmesg) and check the disk before going on (%w)", path, err)
	default:
		return err
	}
}

func damaged(path string, err error) error {
	return fmt.Errorf("the file %s is damaged or not a database, and likes in it may be lost: stop likectl, copy the folder away, "+
		"then restore a backup or save what is readable as in docs/backup.md#repair-a-damaged-file (%w)", path, err)
}
