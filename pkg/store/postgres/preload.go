package postgres

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const preloadStatement, preloadByItemStatement = "likectl_preload", "likectl_preload_by_item"

// branches selects the parts of preloadSQL. Postgres starts every branch of a statement, also one that returns nothing.
type branches uint16

const (
	ofItems branches = 1 << iota
	ofTies
	ofNames
	ofCounts
	ofStripes
	ofOffsets
	ofEpoch
	// byItem finds counts with the indexes by item.
	byItem
	allBranches = byItem<<1 - 1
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

// preloadSQL extends catalogRowsSQL by the text ids $7, and the counters $10 of the items $8 and $9. It also returns the
// offsets of topic $11 in the partitions $12, and the epoch.
func preloadSQL(with branches) string {
	const items = `(select unnest($8::smallint[]) as t, unnest($9::bigint[]) as id, generate_series(1::bigint, cardinality($9::bigint[])) as n) i`
	const noFacts = "null::smallint, null::smallint, null::bool"
	ofItem := "counter = any($10::smallint[]) and item_type = i.t and item_id = i.id " + indexScan
	if with&byItem != 0 {
		ofItem = "item_id + 0 = i.id and item_type + 0 = i.t and $10::smallint[] is not null " + indexScan
	}
	var parts []string
	for n, sql := range [...]string{
		`select c.*, null::text, 0::smallint from (` + itemRowsSQL + `) c`,
		`select c.*, null::text, 0::smallint from (` + tieRowsSQL + `) c`,
		`select key_number, null::smallint, digest, ` + noFacts + `, null::bigint, name, 1::smallint from text_ids where key_number = any($7::bigint[])`,
		`select n, counter, count, ` + noFacts + `, version, null::text, 2::smallint from ` + items + `
cross join lateral (select counter, count, version from counters where ` + ofItem + `) k`,
		`select n, counter, count, ` + noFacts + `, version, null::text, 3::smallint from ` + items + `
cross join lateral (select counter, count, (generation::bigint << 40) + changes as version from edge_counts where ` + ofItem + `) k`,
		`select next, partition, null::bigint, ` + noFacts + `, null::bigint, null::text, 4::smallint from unnest($12::smallint[]) as i(p)
cross join lateral (select next, partition from likectl_log where topic = $11::text and ` + partitionRowSQL + `) l`,
		`select epoch, null::smallint, null::bigint, ` + noFacts + `, null::bigint, null::text, 5::smallint from likectl_meta where id`,
	} {
		if with&(1<<n) != 0 {
			parts = append(parts, sql)
		}
	}
	sql := strings.Join(parts, "\nunion all\n")
	if with&(ofItems|ofNames) != 0 { // the keys of text ids come last, and so have no types
		sql = "select * from (" + sql + ") r where (select likectl_holds($1::smallint[], $2::bigint[] || $7::bigint[], $6::bool))"
	}
	return sql
}

// preloadVariants has a statement for each choice of branches, by its name.
var preloadVariants = sync.OnceValue(func() map[string]variant {
	const small, big = pgtype.Int2ArrayOID, pgtype.Int8ArrayOID
	all, types := map[string]variant{}, []uint32{small, big, big, big, pgtype.Int8OID, pgtype.BoolOID, big, small, big, small, pgtype.TextOID, small}
	for with := range allBranches {
		all[with.statement()] = variant{preloadSQL(with), types}
	}
	return all
})

func (b branches) statement() string {
	switch b {
	case allBranches:
		return preloadByItemStatement
	case allBranches &^ byItem:
		return preloadStatement
	default:
		return variantPrefix + strconv.Itoa(int(b))
	}
}

// Preload implements [store.Preloader].
func (s *Store) Preload(ctx context.Context, q store.PreloadQuery) (store.PreloadRows, error) {
	r := preloaded{PreloadQuery: q}
	with := r.branches()
	if with == 0 {
		return r.rows, nil
	}
	if len(q.Counted) > 0 && s.IndexedByItem(ctx) {
		with |= byItem
	}
	err := s.atEach(ctx, "read the items of a page", with.statement(), func(p *params) {
		encodeRowQuery(p, q.RowQuery, s.divided.Load() && len(q.Items)+len(q.Names) > 0) // a database may have counts alone
		r.encode(p)
	}, r.begin, r.add)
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
	store.PreloadQuery
	rows    store.PreloadRows
	offsets map[int]int64
	epoch   likes.Epoch
}

func (r *preloaded) versionsAreOffsets() bool { return r.Topic != "" && !r.Striped }

func (r *preloaded) branches() (with branches) {
	counts := len(r.Counted) > 0
	for n, needed := range [...]bool{
		len(r.Items) > 0, len(r.BlocksOf)+len(r.FollowsOf) > 0, len(r.Names) > 0,
		counts && (!r.Striped || slices.ContainsFunc(r.Counters, likes.Counter.IsTally)), counts && r.Striped,
		counts && r.versionsAreOffsets(), counts && r.Topic != "",
	} {
		if needed {
			with |= 1 << n
		}
	}
	return with
}

func (r *preloaded) encode(p *params) {
	n := len(r.Counted)
	p.int8s(len(r.Names), func(i int) int64 { return r.Names[i] })
	p.int2s(n, func(i int) int16 { return int16(r.Counted[i].Type) })
	p.int8s(n, func(i int) int64 { return int64(r.Counted[i].ID) })
	p.int2s(len(r.Counters), func(i int) int16 { return int16(r.Counters[i]) })
	p.text(r.Topic)
	partitions := r.partitions()
	p.int2s(len(partitions), func(i int) int16 { return int16(partitions[i]) }) //nolint:gosec // partition numbers fit in 16 bits
}

// partitions lists those whose offsets are needed, each once.
func (r *preloaded) partitions() []int {
	if !r.versionsAreOffsets() {
		return nil
	}
	partitions := make([]int, len(r.Counted))
	for i, c := range r.Counted {
		partitions[i] = c.Partition
	}
	slices.Sort(partitions)
	return slices.Compact(partitions)
}

// begin starts an attempt, and discards the rows of an earlier one.
func (r *preloaded) begin(on session) {
	if r.epoch, r.rows = on.epoch, (store.PreloadRows{}); r.versionsAreOffsets() {
		r.offsets = map[int]int64{}
	}
	for _, c := range r.Counted {
		clear(c.Values)
	}
}

func (r *preloaded) add(on session, v [][]byte) {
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
		r.epoch = on.epochOf(bigint(v[0]))
	}
}
