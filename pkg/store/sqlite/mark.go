package sqlite

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"likectl/pkg/base/usageerr"
)

// Mark lets [CheckWhole] notice lost commits, which SQLite cannot do: a database without its WAL is valid, only older.
//
// Each commit that changes rows gets the next number. The transaction stores it in the database's header as application_id,
// which nothing else uses, and the mark then writes it to a file beside the database. That file is not flushed, so it may lag but
// is never ahead. Its name makes it go with a deliberate removal of likes.db*.
//
// Numbers wrap around, so only their differences count. A Mark is not safe for concurrent use.
type Mark struct {
	database string
	file     *os.File // nil if it could not be made, as on a full disk
	last     int32    // the number of the last commit
	changes  int64    // the connection's total_changes() at that commit
}

// TotalChanges is the query whose result the methods of [Mark] take.
const TotalChanges = "SELECT total_changes()"

func markOf(database string) string { return database + ".open" }

// OpenMark marks a database that has passed [CheckWhole] and is now open for writing.
func OpenMark(ctx context.Context, database string) (*Mark, error) {
	last, err := lastCommit(ctx, database)
	if err != nil {
		return nil, explain(database, err)
	}
	m := &Mark{database: database, last: last}
	m.file, _ = os.OpenFile(markOf(database), os.O_WRONLY|os.O_CREATE, 0o600) // a full disk must not prevent reads
	m.save()
	return m, nil
}

// Numbering returns the statement that numbers the open transaction. It returns "" if the transaction has changed no row, so
// that its commit needs no flush.
func (m *Mark) Numbering(totalChanges int64) string {
	if totalChanges == m.changes {
		return ""
	}
	return fmt.Sprintf("PRAGMA application_id = %d", m.last+1)
}

// Committed records that the transaction has been committed.
func (m *Mark) Committed(totalChanges int64) {
	if totalChanges == m.changes {
		return
	}
	m.changes = totalChanges
	m.last++
	m.save()
}

func (m *Mark) save() {
	_, _ = m.file.WriteAt(fmt.Appendf(nil, "%11d\n", m.last), 0) // after a failure, the file only lags
}

// Close removes the mark of a closed database, unless commits are left in its WAL because another program has it open.
func (m *Mark) Close() {
	if err := m.file.Close(); errors.Is(err, os.ErrClosed) { // the mark may be another process's by now
		return
	}
	if wal, err := os.Stat(m.database + "-wal"); err != nil || wal.Size() == 0 {
		_ = os.Remove(markOf(m.database)) // a mark that stays is still true
	}
}

// CheckWhole returns a usage error if a database lacks commits that were acknowledged, or if its WAL does not continue it.
// Opening the database reports any other fault.
//
// Another process may be writing: numbers only rise, and of two that are compared, the one that must be lower is read first. This
// process must not have the database open, because closing the file could release its locks.
func CheckWhole(ctx context.Context, database string) error {
	if info, err := os.Stat(database); err != nil || info.Size() == 0 {
		return nil //nolint:nilerr // a new database
	}
	mark, markErr := os.ReadFile(markOf(database))
	firstInWAL, walErr := firstCommitIn(database + "-wal")
	hasWAL := !errors.Is(walErr, fs.ErrNotExist)
	inFile, err := lastCommitInFile(database)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	last := inFile
	if hasWAL {
		last, err = lastCommit(ctx, database)
	}

	// SQLite may be unable to read files that do not belong together.
	walIsOlder := err == nil && last-inFile < 0
	walIsUsed := err != nil || last != inFile
	walSkipsCommits := walIsUsed && walErr == nil && firstInWAL-inFile > 1
	if walIsOlder || walSkipsCommits {
		return usageerr.Errorf("%s and its -wal file are from different times, as in a copy of a running service, and together they are damaged; "+
			"nothing was changed; copy the folder again while likectl is stopped, or restore a backup; "+
			"to go on without the likes in the WAL, run `rm -f %s %s`, and then `likectl doctor`",
			database, usageerr.Quoted(database+"-wal"), usageerr.Quoted(markOf(database)))
	}

	var acknowledged int32
	_, numberErr := fmt.Sscan(string(mark), &acknowledged)
	switch {
	case markErr != nil, err != nil:
		return nil //nolint:nilerr // the database was closed cleanly, or cannot be opened
	case numberErr != nil && !hasWAL: // the mark of an earlier release is empty
		return lostCommits(database, "may lack its last commits")
	case numberErr == nil && acknowledged-last > 0:
		return lostCommits(database, fmt.Sprintf("lacks at least %d of its last commits", acknowledged-last))
	default:
		return nil
	}
}

func lostCommits(database, extent string) error {
	return usageerr.Errorf("%s %s, which can hold likes and erasures: %[1]s-wal was lost after a crash, or the files were copied while in use; "+
		"nothing was changed; put the right files back, or restore a backup into a new folder; "+
		"to accept the loss, run `rm %[3]s`, and follow docs/backup.md#after-any-restore", database, extent, usageerr.Quoted(markOf(database)))
}

// applicationID is the offset of a commit's number in page 1.
const applicationID = 68

// lastCommitInFile is like lastCommit, but ignores the WAL. SQLite would refuse a file that is partly checkpointed.
func lastCommitInFile(database string) (n int32, _ error) {
	f, err := os.Open(database)
	if err != nil {
		return 0, err
	}
	err = binary.Read(io.NewSectionReader(f, applicationID, 4), binary.BigEndian, &n)
	return n, errors.Join(err, f.Close())
}

// lastCommit returns the number of a database's last commit.
func lastCommit(ctx context.Context, database string) (int32, error) {
	c, err := connect(ctx, database, viewPragmas)
	if err != nil {
		return 0, err
	}
	n, err := c.int(ctx, "PRAGMA application_id")
	return int32(n), errors.Join(err, c.close()) //nolint:gosec // the field has 32 bits
}

// firstCommitIn returns the number of the first commit in a WAL, which is in its first copy of page 1. SQLite has no call for
// that; https://sqlite.org/fileformat.html has the layout.
func firstCommitIn(wal string) (int32, error) {
	const headerSize, frameHeaderSize = 32, 24
	f, err := os.Open(wal)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // SQLite holds no locks on this file

	header := make([]byte, headerSize)
	if _, err := io.ReadFull(f, header); err != nil {
		return 0, err
	}
	pageSize := int64(binary.BigEndian.Uint32(header[8:]))
	salts := header[16:24]

	frame := make([]byte, frameHeaderSize+applicationID+4)
	for offset := int64(headerSize); ; offset += frameHeaderSize + pageSize {
		if _, err := f.ReadAt(frame, offset); err != nil {
			return 0, err
		}
		if !bytes.Equal(frame[8:16], salts) { // the frame is left from before the WAL began anew
			return 0, io.EOF
		}
		if page := binary.BigEndian.Uint32(frame); page == 1 {
			return int32(binary.BigEndian.Uint32(frame[frameHeaderSize+applicationID:])), nil //nolint:gosec // the field is signed
		}
	}
}

// KeepMark gives the store a [Mark] until it is closed. Call it before the first write.
func (s *Store) KeepMark(ctx context.Context) (err error) {
	s.mark, err = OpenMark(ctx, s.path)
	return err
}

// numberCommit numbers the open transaction if the store has a mark. Call the returned function after the commit.
func (s *Store) numberCommit(ctx context.Context, w *conn) (committed func(), _ error) {
	if s.mark == nil {
		return func() {}, nil
	}
	changes, err := w.int(ctx, TotalChanges)
	if err != nil {
		return nil, err
	}
	if numbering := s.mark.Numbering(changes); numbering != "" {
		err = w.execOnce(ctx, numbering)
	}
	return func() { s.mark.Committed(changes) }, err
}
