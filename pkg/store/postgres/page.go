package postgres

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	mixedCountsStatement    = "likectl_mixed_counts"
	mixedRegistersStatement = "likectl_mixed_registers"

	// In a from clause, unnest would store each array first.
	mixedKeysSQL = `
from (select unnest($1::smallint[]) as c, unnest($2::smallint[]) as t, unnest($3::bigint[]) as id,
	generate_series(1::bigint, cardinality($3::bigint[])) as n) i`

	mixedCountsSQL = `select n, k.count, k.version` + mixedKeysSQL + `
cross join lateral (select count, version from counters where counter = i.c and item_type = i.t and item_id = i.id offset 0) k`

	// Most users have never used most counters: one lookup then spares one for each item.
	mixedRegistersSQL = `select n, e.liked, e.clock, e.liked_at` + mixedKeysSQL + `
cross join lateral (
	select liked, clock, liked_at from edges where counter = i.c and item_type = i.t and item_id = i.id and user_id = $4::bigint offset 0) e
where i.c = any(array(select (
	select counter from edges where user_id = $4::bigint and counter = c order by item_type, item_id desc limit 1) from unnest($5::smallint[]) as c))`
)

var _ store.MixedReader = (*Store)(nil)

func encodeMixed(p *params, n int, key func(int) store.Key) {
	p.int2s(n, func(i int) int16 { return int16(key(i).Counter) })
	p.int2s(n, func(i int) int16 { return int16(key(i).Item.Type) })
	p.int8s(n, func(i int) int64 { return int64(key(i).Item.ID) })
}

// MixedCounts implements [store.MixedReader].
func (s *Store) MixedCounts(ctx context.Context, keys []store.Key, out []store.CountRow) error {
	return s.readCountRows(ctx, mixedCountsStatement, out[:len(keys)], func(p *params) {
		encodeMixed(p, len(keys), func(i int) store.Key { return keys[i] })
	})
}

// MixedRegisters implements [store.MixedReader].
func (s *Store) MixedRegisters(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	var counters []likes.Counter
	for _, e := range edges {
		if !slices.Contains(counters, e.Counter) {
			counters = append(counters, e.Counter)
		}
	}
	return s.readRegisters(ctx, mixedRegistersStatement, out[:len(edges)], func(p *params) {
		encodeMixed(p, len(edges), func(i int) store.Key { return store.KeyOf(edges[i]) })
		p.int8(int64(edges[0].User))
		p.int2s(len(counters), func(i int) int16 { return int16(counters[i]) })
	})
}
