package folderfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"likectl/pkg/datadir"
)

// openMark returns the path of an empty file that exists while the database is open, and so after a crash. Its name makes it
// go with a deliberate removal of likes.db*.
func openMark(folder string) string { return datadir.DatabaseIn(folder) + ".open" }

// MarkOpen records that the folder's database has a WAL. Call the returned function before the database is closed.
func MarkOpen(folder string) (unmark func() error, _ error) {
	if err := os.WriteFile(openMark(folder), nil, 0o600); err != nil {
		return nil, err
	}
	return func() error {
		if err := os.Remove(openMark(folder)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}, nil
}

// CheckWAL fails if the database was not closed, and its WAL is gone. That is no proof of a loss, because any program that
// opens the file with SQLite moves the WAL into it.
func CheckWAL(folder string) error {
	wal := datadir.DatabaseIn(folder) + "-wal"
	_, markErr := os.Stat(openMark(folder))
	_, walErr := os.Stat(wal)
	lost := markErr == nil && errors.Is(walErr, fs.ErrNotExist)
	if !lost {
		return nil
	}
	return fmt.Errorf("the database was not closed cleanly, and %s is gone; unless a tool such as sqlite3 has opened the database since, "+
		"the newest likes were in that file and are lost; compare with your last backup", wal)
}
