package export

import (
	"errors"
	"fmt"
)

// ErrLostIDs means that an export has finished, and has all rows but those whose text ids the store lacks.
var ErrLostIDs = errors.New("the store lacks some text ids")

// lostIDs counts the rows that cannot be written. The log and the spool have only keys, so their likes can outlive a
// text id that a failover has lost.
type lostIDs struct{ rows, firstKey int64 }

// lacks reports whether a key has no text id, and if so counts one row.
func (l *lostIDs) lacks(texts map[int64]string, key int64) bool {
	_, ok := texts[key]
	if !ok {
		if l.rows++; l.rows == 1 {
			l.firstKey = key
		}
	}
	return !ok
}

func (l *lostIDs) err() error {
	if l.rows == 0 {
		return nil
	}
	return fmt.Errorf("%w, so the export leaves out %d of its rows or owners, starting at the key %d", ErrLostIDs, l.rows, l.firstKey)
}
