package multidb

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// edgeScan is a scan's position in one database.
type edgeScan struct {
	members []likes.Member
	next    likes.Edge // where the scan continues; zero once it has ended
}

// WalkEdges implements [store.Walker]. Each database scans an equal share of the limit, and so stops at a different key.
// The merged page ends at the lowest of those keys. If some databases run out of edges, the rest of the limit goes to the
// database that stopped at the lowest key. Pages thus stay full even when one item has most of the edges.
func (s *Store) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	s = s.pinned()
	if err := store.CheckWalk(limit); err != nil {
		return store.EdgePage{}, err
	}
	scans := make([]edgeScan, len(s.dbs))
	share := s.limitPerDB(limit)
	err := s.forEachDB(func(c int, _ Member) error { return s.extend(ctx, &scans[c], c, after, share) })
	if err != nil {
		return store.EdgePage{}, err
	}
	for left := limit - examinedEdges(scans, share); left > 0; {
		c, going := slowestScan(scans)
		if !going {
			break
		}
		n := min(share, left)
		if err := s.extend(ctx, &scans[c], c, scans[c].next, n); err != nil {
			return store.EdgePage{}, s.wrapDBError(c, err)
		}
		left -= n
	}
	return join(scans), nil
}

// extend continues the scan of database c. It keeps only the edges of items that this database owns.
func (s *Store) extend(ctx context.Context, st *edgeScan, c int, after likes.Edge, n int) error {
	page, err := s.dbs[c].WalkEdges(ctx, after, n)
	if err != nil {
		return err
	}
	for _, m := range page.Members {
		if s.owns(c, m.Edge.Item) {
			st.members = append(st.members, m)
		}
	}
	st.next = page.Next
	return nil
}

// examinedEdges estimates how many edges the scans have examined. The estimate may be low, because a finished scan does
// not report the tombstones that it skipped.
func examinedEdges(scans []edgeScan, share int) (n int) {
	for _, st := range scans {
		if st.next == (likes.Edge{}) {
			n += len(st.members)
		} else {
			n += share
		}
	}
	return n
}

// slowestScan returns the index of the unfinished scan that is furthest behind. It returns false if all scans have finished.
func slowestScan(scans []edgeScan) (least int, going bool) {
	for c, st := range scans {
		if st.next != (likes.Edge{}) && (!going || st.next.Compare(scans[least].next) < 0) {
			least, going = c, true
		}
	}
	return least, going
}

// join merges the edges from all databases in key order, up to the position of the slowest scan.
func join(scans []edgeScan) (page store.EdgePage) {
	if c, going := slowestScan(scans); going {
		page.Next = scans[c].next
	}
	for _, st := range scans {
		for _, m := range st.members {
			if page.Next == (likes.Edge{}) || m.Edge.Compare(page.Next) <= 0 {
				page.Members = append(page.Members, m)
			}
		}
	}
	slices.SortFunc(page.Members, func(a, b likes.Member) int { return a.Edge.Compare(b.Edge) })
	return page
}

// EstimateEdges implements [store.Walker] by summing over the databases.
func (s *Store) EstimateEdges(ctx context.Context, c likes.Counter) (int64, error) {
	return s.sum(func(db Member) (int64, error) { return db.EstimateEdges(ctx, c) })
}

// sum adds up one value from each database.
func (s *Store) sum(ask func(Member) (int64, error)) (sum int64, err error) {
	each := make([]int64, len(s.dbs))
	err = s.forEachDB(func(c int, db Member) (err error) {
		each[c], err = ask(db)
		return err
	})
	if err != nil {
		return 0, err
	}
	for _, n := range each {
		sum += n
	}
	return sum, nil
}

// source pages through a user's likes in one database.
type source struct {
	page []likes.Member
	read likes.Item // the last item read, even if another database owns it
	done bool
}

// LikedBy implements [store.Edges] by merging the pages of all databases.
func (s *Store) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	s = s.pinned()
	if limit < 1 {
		return s.dbs[0].LikedBy(ctx, c, user, after, limit)
	}

	sources := make([]source, len(s.dbs))
	// fill reads a database's next page, and drops the rows of items that the database does not own.
	fill := func(cluster int) error {
		src := &sources[cluster]
		page, err := s.dbs[cluster].LikedBy(ctx, c, user, src.read, limit)
		if err != nil {
			return err
		}
		src.done = len(page) < limit
		src.page = page[:0]
		for _, m := range page {
			src.read = m.Edge.Item
			if s.owns(cluster, m.Edge.Item) {
				src.page = append(src.page, m)
			}
		}
		return nil
	}

	for cluster := range sources {
		sources[cluster].read = after
	}
	if err := s.forEachDB(func(cluster int, _ Member) error { return fill(cluster) }); err != nil {
		return nil, err
	}

	merged := make([]likes.Member, 0, limit)
	for len(merged) < limit {
		for cluster := range sources { // refill empty pages first, since any database may have the next item
			for len(sources[cluster].page) == 0 && !sources[cluster].done {
				if err := fill(cluster); err != nil {
					return nil, s.wrapDBError(cluster, err)
				}
			}
		}
		first := firstOf(sources)
		if first < 0 {
			break
		}
		merged = append(merged, sources[first].page[0])
		sources[first].page = sources[first].page[1:]
	}
	return merged, nil
}

// firstOf returns the index of the source whose next item sorts first, or -1 if all sources are empty.
func firstOf(sources []source) int {
	first := -1
	for c := range sources {
		if len(sources[c].page) > 0 && (first < 0 || store.CompareLiked(sources[c].page[0], sources[first].page[0]) < 0) {
			first = c
		}
	}
	return first
}
