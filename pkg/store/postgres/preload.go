package postgres

import (
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/preload"
	"likectl/pkg/store"
)

const (
	preloadStatement, preloadByItemStatement = "likectl_preload", "likectl_preload_by_item"
	// The conditions that find an item's counts, without and with the indexes by item.
	preloadByCounter = "counter = any($10::smallint[]) and item_type = i.t and item_id = i.id"
	preloadByItem    = "item_id + 0 = i.id and item_type + 0 = i.t and $10::smallint[] is not null"
)

// The kinds of rows that preloadSQL returns in its last column.
const (
	catalogKind = iota
	nameKind
	countKind
	stripedCountKind
	offsetKind
	epochKind
)

// preloadSQL extends catalogRowsSQL by the text ids $7, and the counters $10 of the items $8 and $9. $11 and $12 say which
// tables of counts are needed. It also returns the offsets of topic $13 in the partitions $14, and the epoch.
func preloadSQL(ofItem string) string {
	const items = `(select unnest($8::smallint[]) as t, unnest($9::bigint[]) as id, generate_series(1::bigint, cardinality($9::bigint[])) as n) i`
	return `
select c.*, null::bigint, null::text, 0::smallint from (` + catalogRowsSQL + `) c
union all
select key_number, null, digest, null, null, null, null, name, 1::smallint from text_ids
where key_number = any($7::bigint[]) and (select likectl_holds(null, $7::bigint[], $6::bool))
union all
select n, counter, count, null, null, null, version, null, 2::smallint from ` + items + `
cross join lateral (select counter, count, version from counters where ` + ofItem + ` ` + indexScan + `) k where $11::bool
union all
select n, counter, count, null, null, null, version, null, 3::smallint from ` + items + `
cross join lateral (
	select counter, count, (generation::bigint << 40) + changes as version from edge_counts where ` + ofItem + ` ` + indexScan + `) k where $12::bool
union all
select next, partition, null, null, null, null, null, null, 4::smallint from likectl_log where topic = $13::text and partition = any($14::smallint[])
union all
select epoch, null, null, null, null, null, null, null, 5::smallint from likectl_meta where id`
}

// Preload implements [preload.Source].
func (s *Store) Preload(ctx context.Context, q preload.Query) (preload.Rows, error) {
	r := preloaded{Query: q}
	statement := preloadStatement
	if s.IndexedByItem(ctx) {
		statement = preloadByItemStatement
	}
	err := s.at(ctx, "read the items of a page", statement, func(p *params) {
		encodeRowQuery(p, q.RowQuery, s.divided.Load() && len(q.Items)+len(q.Names) > 0) // a database may have counts alone
		r.encode(p)
	}, r.add)
	for _, c := range q.Counted {
		for n := range c.Values {
			if c.Values[n].Epoch = r.epoch; r.versionsAreOffsets() {
				c.Values[n].Version = r.offsets[c.Partition]
			}
		}
	}
	return r.rows, err
}

// preloaded collects the results of preloadSQL.
type preloaded struct {
	preload.Query
	on      session
	rows    preload.Rows
	offsets map[int]int64
	epoch   likes.Epoch
}

func (r *preloaded) versionsAreOffsets() bool { return r.Topic != "" && !r.Striped }

func (r *preloaded) encode(p *params) {
	n := len(r.Counted)
	p.int8s(len(r.Names), func(i int) int64 { return r.Names[i] })
	p.int2s(n, func(i int) int16 { return int16(r.Counted[i].Type) })
	p.int8s(n, func(i int) int64 { return int64(r.Counted[i].ID) })
	p.int2s(len(r.Counters), func(i int) int16 { return int16(r.Counters[i]) })
	p.bool(!r.Striped || slices.ContainsFunc(r.Counters, likes.Counter.IsTally))
	p.bool(r.Striped)
	if p.text(r.Topic); !r.versionsAreOffsets() {
		n = 0
	}
	p.int2s(n, func(i int) int16 { return int16(r.Counted[i].Partition) }) //nolint:gosec // partition numbers fit in 16 bits
}

func (r *preloaded) add(on session, v [][]byte) {
	if on != r.on { // this is a new attempt, so discard the rows from the previous snapshot
		r.on, r.rows, r.offsets = on, preload.Rows{}, map[int]int64{}
		for _, c := range r.Counted {
			clear(c.Values)
		}
	}
	switch kind := smallint(v[8]); kind {
	case catalogKind:
		addCatalogRow(&r.rows, v)
	case nameKind:
		r.rows.Names = append(r.rows.Names, ids.Entry{Key: bigint(v[0]), Digest: bigint(v[2]), Text: string(v[7])})
	case countKind, stripedCountKind:
		counter := likes.Counter(smallint(v[1]))
		if n := slices.Index(r.Counters, counter); n >= 0 && (kind == stripedCountKind) == (r.Striped && !counter.IsTally()) {
			sum := &r.Counted[bigint(v[0])-1].Values[n]
			// The shards of a counter have the same generation, and their changes add up.
			sum.N, sum.Version = sum.N+bigint(v[2]), sum.Version-store.FirstVersion(store.Generation(sum.Version))+bigint(v[6])
		}
	case offsetKind:
		r.offsets[int(smallint(v[1]))] = bigint(v[0])
	case epochKind:
		if r.epoch = on.epoch; r.Topic != "" {
			r.epoch = on.epochOf(bigint(v[0]))
		}
	}
}
