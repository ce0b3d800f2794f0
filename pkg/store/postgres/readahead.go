package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// sortedEdgesSQL returns edges in key order. It includes unlikes, which count against the limit of a page.
const sortedEdgesSQL = "select counter, item_type, item_id, user_id, liked, clock, liked_at from edges where %s order by 1, 2, 3, 4"

// recountSQL compares all counters with their edges in one statement. A union needs no join, and also finds the keys that
// only one table has.
func recountSQL() string {
	sets := strings.Join(tables.Map(setCounters(), func(c int16) string { return fmt.Sprint(c) }), ",")
	return `
select counter, item_type, item_id, max(stored), max(stored) is null, count(*) filter (where liked) from (
	select counter, item_type, item_id, null::bigint as stored, liked from edges
	union all
	select counter, item_type, item_id, count, false from counters where counter in (` + sets + `)) both_tables
where %s group by 1, 2, 3 order by 1, 2, 3`
}

// recounts describes the result of recountSQL.
var recounts = &tables.Table{Name: "counters", Keys: 3, Columns: slices.Concat(tables.Counters.KeyColumns(), []tables.Column{
	{Name: "stored", Kind: tables.OptionalInt}, {Name: "missing", Kind: tables.Bool}, {Name: "edges", Kind: tables.Int},
})}

// maxRestarts limits how often merges of users make a scan sort again.
const maxRestarts = 3

var errMerged = errors.New("users were merged meanwhile")

// ReadAhead implements [store.ReadAheadStore].
func (s *Store) ReadAhead(ctx context.Context, only likes.Counter) store.EdgeScan {
	snapshot := func(ctx context.Context, f func(snapshotReader) error) error {
		return s.tableStore().snapshot(ctx, s.withServer, f)
	}
	return s.readAhead(ctx, sortedScan{s: s, snapshot: snapshot, only: only}, s.WalkEdges)
}

// ReadAheadOn is like ReadAhead, but sorts and reads the edges on a replica that has reached m. It returns nil without
// hot_standby_feedback, because the scan's long snapshot would then stop the replica's replay.
func (s *Store) ReadAheadOn(ctx context.Context, r *Replica, m Moment, only likes.Counter) store.EdgeScan {
	scan := s.readAheadOn(ctx, r, m, only)
	if scan != nil && r.s.setting(ctx, "hot_standby_feedback") != "on" {
		s.log.WarnContext(ctx, "the replica is read key by key, which is slow on a large store; to read it in sequence, turn its hot_standby_feedback on",
			"replica", r.String())
		scan.Close()
		return nil
	}
	return scan
}

func (s *Store) readAheadOn(ctx context.Context, r *Replica, m Moment, only likes.Counter) store.EdgeScan {
	snapshot := func(ctx context.Context, f func(snapshotReader) error) error { return r.snapshot(ctx, m, f) }
	byKey := func(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
		return r.WalkEdgesSince(ctx, m, after, limit)
	}
	return s.readAhead(ctx, sortedScan{s: r.s, snapshot: snapshot, only: only}, byKey)
}

type walkFunc func(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error)

func (s *Store) readAhead(ctx context.Context, source sortedScan, byKey walkFunc) store.EdgeScan {
	size, err := s.tableStore().size(ctx, tables.Edges)
	if err != nil || size < s.scanLimits.small || size > maxSlices*s.scanLimits.sorted {
		return nil // the caller's first page reports a failure
	}
	erased, err := s.lastErasure(ctx)
	if err != nil {
		return nil
	}
	a := &aheadScan{s: s, byKey: byKey, erased: erased, edges: source, counts: source}
	a.edges.result = tables.Edges
	a.edges.query = sortedEdgesSQL
	a.counts.result = recounts
	a.counts.query = recountSQL()
	a.counts.sortsCounters = true
	return a
}

// aheadScan serves edges and audits from sorted snapshots, and falls back to reads by key.
type aheadScan struct {
	s             *Store
	byKey         walkFunc
	edges, counts sortedScan
	erased        int64 // the time of the last erasure before the first snapshot
	restarts      int
}

func (a *aheadScan) Close() {
	a.edges.stop()
	a.counts.stop()
}

func (a *aheadScan) Audit(ctx context.Context, after store.Key, limit int) (audit store.Audit, _ error) {
	rows, ok := a.counts.next(ctx, tables.CountRow(store.Counted{Key: after}), max(limit, 1))
	if !ok || limit < 1 {
		return a.s.Audit(ctx, after, limit)
	}
	for _, r := range rows {
		d := store.Drift{Key: tables.CountOf(r).Key, Stored: r.N[3], Missing: r.N[4] != 0, Edges: r.N[5]}
		audit.Keys = append(audit.Keys, d.Key)
		if d.Stored != d.Edges {
			audit.Drifts = append(audit.Drifts, d)
		}
	}
	audit.Checked = len(rows)
	if len(rows) == limit {
		audit.Next = audit.Keys[limit-1]
	}
	return audit, nil
}

func (a *aheadScan) WalkEdges(ctx context.Context, after likes.Edge, limit int) (page store.EdgePage, _ error) {
	if err := store.CheckWalk(limit); err != nil {
		return page, err
	}
	rows, ok := a.edges.next(ctx, tables.EdgeRow(store.SlotEdge{Edge: after}), limit)
	if !ok {
		return a.byKey(ctx, after, limit)
	}
	erased, err := a.erasedAmong(ctx, rows)
	if err != nil {
		a.dropSnapshot(ctx, err)
		return a.byKey(ctx, after, limit)
	}
	return edgePage(rows, limit, erased), nil
}

func edgePage(rows []tables.Row, limit int, erased map[likes.UserID]bool) (page store.EdgePage) {
	page.Members = make([]likes.Member, 0, len(rows))
	for _, r := range rows {
		if e := tables.EdgeOf(r); e.Liked && !erased[e.User] {
			page.Members = append(page.Members, likes.Member{Edge: e.Edge, LikedAt: e.LikedAt})
		}
	}
	if len(rows) == limit {
		page.Next = tables.EdgeOf(rows[limit-1]).Edge
	}
	return page
}

// dropSnapshot releases the snapshot of the edges. After a merge of users, the next page takes a new one, up to maxRestarts
// times. Otherwise the scan continues by key.
func (a *aheadScan) dropSnapshot(ctx context.Context, cause error) {
	if !errors.Is(cause, errMerged) || a.restarts == maxRestarts {
		a.edges.giveUp(ctx, cause)
		return
	}
	a.restarts++
	a.edges.stop()
}

// erasedAmong returns the users of the edges who have been erased since the scan began. It returns errMerged if one was
// merged, because only a newer snapshot has those likes under their new user.
func (a *aheadScan) erasedAmong(ctx context.Context, edges []tables.Row) (map[likes.UserID]bool, error) {
	last, err := a.s.lastErasure(ctx)
	if err != nil || last == a.erased {
		return nil, err
	}
	users := map[string]likes.UserID{}
	var keys []tables.Row
	for _, r := range edges {
		user := tables.EdgeOf(r).User
		hash := a.s.HashUser(user)
		key := tables.Row{Bytes: string(hash[:])}
		if users[key.Bytes] == 0 {
			users[key.Bytes] = user
			keys = append(keys, key)
		}
	}
	erasures, err := a.s.tableStore().Get(ctx, tables.Erasures, keys)
	erased := map[likes.UserID]bool{}
	for _, e := range erasures {
		if tables.IsFinished(e) && tables.IsMerge(e) {
			return nil, errMerged
		}
		erased[users[e.Bytes]] = tables.IsFinished(e)
	}
	return erased, err
}

func (s *Store) lastErasure(ctx context.Context) (at int64, err error) {
	err = s.smallRead(ctx, "look for new erasures", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, "select "+lastErasureSQL).Scan(&at)
	})
	return at, err
}
