package planner

import (
	"context"
	"errors"
	"time"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/sqlstore/tables"
)

// measureFor is how long each cost is measured.
const measureFor = 500 * time.Millisecond

// perRow repeats a step until it has no more rows or measureFor has passed, and returns the mean time of a row.
func perRow(step func() (rows int, more bool, err error)) (time.Duration, error) {
	for began, total := time.Now(), 0; ; {
		rows, more, err := step()
		if err != nil {
			return 0, err
		}
		if total += rows; !more || time.Since(began) > measureFor {
			return time.Since(began) / time.Duration(max(total, 1)), nil
		}
	}
}

// measure estimates the cost of a verification by timing reads in the serving stores. If the migration moves the edges to
// Cassandra, it times reads there too.
func (p planner) measure(ctx context.Context) error {
	if !p.Feasible() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, 20*measureFor) // a single count may have millions of edges
	defer cancel()
	if err := p.measureAll(limited); err != nil {
		p.Findings = append(p.Findings, doctor.Finding{
			Check: "estimate", State: doctor.Warn, Found: err.Error(), Means: "the stores were not measured, so the times below are too short", Do: "watch `likectl migrate status`",
		})
	}
	return ctx.Err()
}

func (p planner) measureAll(ctx context.Context) error {
	source, after := logged{p.t}, store.Key{}
	lookup, err1 := p.timeLookups(ctx, func(edges []likes.Edge) error { return source.Get(ctx, edges, make([]store.EdgeAt, len(edges))) })
	count, err2 := perRow(func() (int, bool, error) {
		page, err := p.t.Auditor.Audit(ctx, after, 100)
		after = page.Next
		return page.Checked, after != store.Key{}, err
	})
	p.SQL = migrate.Cost{Lookup: lookup, Count: count}
	p.Registers = p.SQL
	if p.readsAhead(ctx) {
		p.SQL.Count = min(count, edgeInSequence*time.Duration(1+p.Edges/max(p.Counts, 1)))
	}
	last := p.Route[len(p.Route)-1]
	if err := errors.Join(err1, err2); err != nil || last.Embedded || !last.Needs().Registers || p.t.Side.Needs().Registers {
		return err
	}
	return p.measureCassandra(ctx, last)
}

// edgeInSequence is about the cost of an edge in a recount that reads the whole table. Measuring it would mean doing it.
const edgeInSequence = 2 * time.Microsecond

func (p planner) readsAhead(ctx context.Context) bool {
	scan := store.BeginScan(ctx, p.t.Auditor, 0)
	if scan == nil {
		return false
	}
	scan.Close()
	return migrate.MayReadAhead(p.MaxRate)
}

func (p planner) timeLookups(ctx context.Context, get func([]likes.Edge) error) (time.Duration, error) {
	var cursor []byte
	return perRow(func() (int, bool, error) {
		rs, next, err := logged{p.t}.Scan(ctx, cursor, likes.MaxRead)
		if cursor = next; err == nil && len(rs) > 0 {
			err = get(tables.Map(rs[:min(len(rs), likes.MaxRead)], func(r store.SlotEdge) likes.Edge { return r.Edge }))
		}
		return len(rs), next != nil, err
	})
}

func (p planner) measureCassandra(ctx context.Context, side migrate.Side) error {
	cfg, err := Load(p.own, side)
	if err != nil {
		return err
	}
	target, err := openEdges(ctx, cfg)
	if err != nil {
		return err
	}
	lookup, err1 := p.timeLookups(ctx, func(edges []likes.Edge) error { return target.Get(ctx, edges, make([]likes.Register, len(edges))) })
	key := store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1}}
	count, err2 := perRow(func() (int, bool, error) {
		key.Item.ID++
		_, _, err := target.ByItem(ctx, key, 0, likes.MaxRead)
		return 1, int64(key.Item.ID) < p.Counts, err
	})
	p.Registers = migrate.Cost{Lookup: lookup, Count: count + p.SQL.Count}
	return errors.Join(err1, err2, target.Close())
}

func openEdges(ctx context.Context, cfg config.Config) (*cassandra.Store, error) {
	c, err := cfg.CassandraStore()
	if err != nil {
		return nil, err
	}
	return cassandra.Open(ctx, c)
}

// coveringIndexSQL builds the temporary index with which a scan by key needs no page of the table.
const coveringIndexSQL = "create index concurrently edges_covering on edges (counter, item_type, item_id, user_id) include (liked, clock, liked_at)"

// edgesOnDisk is the number of likes that take about 1 GB.
const edgesOnDisk = 5_000_000

// adviseIndex goes by the size, because the first rows are in memory once a plan has timed them.
func (p planner) adviseIndex() {
	leavesPostgres := !p.t.Side.Embedded && !p.t.Side.Needs().Registers && p.Route[len(p.Route)-1].Needs().Registers
	if !leavesPostgres || p.Edges < edgesOnDisk {
		return
	}
	p.Findings = append(p.Findings, doctor.Finding{
		Check: "disk reads",
		State: doctor.Warn,
		Found: "the copy and its two comparisons read the likes by item",
		Means: "unless they fit into Postgres's memory or have a covering index, each like costs a disk read in each pass",
		Do:    "in each database, run `" + coveringIndexSQL + "` and `vacuum edges`; see docs/stores.md#copies",
	})
}
