package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A quiet service commits its likes one at a time. These statements are issueSQL for one edge, which needs no arrays, sums
// or sorting. They return one row, or none if the user is erased or the deadline has passed.
const (
	issueOneStatement = "likectl_issue_one"

	issueOneSQL       = oneEdgeSQL + oneRowSQL + "0::bigint" + oneCountSQL
	cachedIssueOneSQL = oneEdgeSQL + `,
dirty as (
	insert into cache_dirty (counters, types, items, users) select array[$1], array[$2], array[$3], array[$4] from up returning id)` +
		oneRowSQL + "(select id from dirty)" + oneCountSQL

	oneEdgeSQL = `
with up as (
	insert into edges as e (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
	select $1::smallint, $2::smallint, $3::bigint, $4::bigint, $5::bigint, $6::timestamptz, $7::bool, false
	where not exists (select from erasures where user_hash = any($8::uuid[]) and begun_at > '-infinity')` + deadlineSQL + conflictSQL + issueRule + `
	returning liked, was, clock),
c as (
	insert into counters as c (counter, item_type, item_id, count, version)
	select $1, $2, $3, liked::int - was::int, 1 from up where liked <> was` + addToCounterSQL + `
	returning count, version)`
	oneRowSQL = `
select was, clock, k.count, k.version, `
	oneCountSQL = `, liked from up left join lateral (
	select count, version from c
	union all select count, version from likectl_counts(array[$1], array[$2], array[$3]) where up.liked = up.was) k on true`
)

// commitOne commits a single new operation. If it reports false, nothing was applied, and the statement for a batch finds out why.
func (s *Store) commitOne(ctx context.Context, c store.Commit, out *store.Written) (applied bool, err error) {
	w, fixed := &c.Writes[0], 0
	err = s.write(ctx, "write 1 edges", func(p *params) {
		p.int2(int16(w.Edge.Counter))
		p.int2(int16(w.Edge.Item.Type))
		p.int8(int64(w.Edge.Item.ID))
		p.int8(int64(w.Edge.User))
		p.int8(int64(w.Clock))
		p.time(w.LikedAt)
		p.bool(w.Liked)
		p.uuids(1, func(int) [16]byte { return s.hash(w.Edge.User) })
		encodeRestarted(p, c.Writes)
		fixed = p.mark()
	}, func(ctx context.Context, p *params) error {
		var dirty int64
		*out = store.Written{}
		err := s.with(ctx, func(on session) error {
			p.back(fixed)
			s.encodeTimes(ctx, p, c)
			return on.run(ctx, issueOneStatement, p, func(v [][]byte) {
				out.Superseded = boolean(v[5]) != w.Liked
				if out.Applied, out.Was, out.Clock = true, boolean(v[0]), likes.Clock(bigint(v[1])); v[2] != nil {
					out.Count, out.Version = bigint(v[2]), likes.CountVersion{Epoch: on.epoch, N: bigint(v[3])}
				}
				if s.cached {
					dirty = dirtyID(on.epoch, bigint(v[4]))
				}
			})
		})
		if overdue(err) {
			return s.late(ctx)
		}
		if err == nil && c.Dirty != nil {
			*c.Dirty = dirty
		}
		return err
	})
	return out.Applied, err
}
