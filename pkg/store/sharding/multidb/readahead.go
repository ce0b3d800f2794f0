package multidb

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// ReadAhead implements [store.ReadAheadStore] by merging the scans of all databases.
func (s *Store) ReadAhead(ctx context.Context, only likes.Counter) store.EdgeScan {
	joined := &joinedScan{plain: s, version: s.follow.Map().Version}
	joined.ahead = &Store{slots: s.slots, follow: s.follow, dbs: slices.Clone(s.dbs), router: s.router}
	for c, db := range s.dbs {
		if scan := store.BeginScan(ctx, db, only); scan != nil {
			joined.scans = append(joined.scans, scan)
			joined.ahead.dbs[c] = scannedDB{db, scan}
		}
	}
	if len(joined.scans) == 0 {
		return nil
	}
	return joined
}

// joinedScan reads through ahead, whose databases serve pages from their scans, and falls back to plain.
type joinedScan struct {
	plain, ahead *Store
	scans        []store.EdgeScan
	version      int64 // of the slot map when the scan began
}

// nextPage reads a page from the snapshots. Once slots have moved, it closes them and reads the databases directly, because
// the new owner's snapshot lacks the moved rows.
func nextPage[P any](j *joinedScan, read func(*Store) (P, error)) (P, error) {
	if !j.moved() {
		page, err := read(j.ahead)
		if !j.moved() {
			return page, err
		}
	}
	j.Close()
	return read(j.plain)
}

func (j *joinedScan) moved() bool { return j.plain.follow.Map().Version != j.version }

func (j *joinedScan) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	return nextPage(j, func(s *Store) (store.EdgePage, error) { return s.WalkEdges(ctx, after, limit) })
}

func (j *joinedScan) Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error) {
	return nextPage(j, func(s *Store) (store.Audit, error) { return s.Audit(ctx, after, limit) })
}

func (j *joinedScan) Close() {
	for _, scan := range j.scans {
		scan.Close()
	}
	j.scans = nil
}

// scannedDB is a database that serves its pages from a scan.
type scannedDB struct {
	Member
	scan store.EdgeScan
}

func (d scannedDB) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	return d.scan.WalkEdges(ctx, after, limit)
}

func (d scannedDB) Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error) {
	return d.scan.Audit(ctx, after, limit)
}
