package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/load"
)

// The loads on the old store. All are visits.
const (
	light    runner.Traffic = "light" // at a third of the rate
	vacuumed runner.Traffic = "vacuumed"
	changed  runner.Traffic = "changed" // after 1 % of the rows have changed
)

const (
	// oldMemory is Postgres's memory limit during a measurement: 128 MB of buffers, and 250 MB for its processes and the page
	// cache. Between measurements it has ampleMemory.
	oldMemory, ampleMemory = (128 + 250) << 20, 8 << 30
	oldVisitorsOnline      = 50
	// bufferMisses is the key of Sample.Extra for Postgres's buffer misses per request.
	bufferMisses = "buffer_misses"
)

// oldStore compares the tiers with the SQL service on a store that is larger than its memory.
func (l *lab) oldStore() part {
	p := part{name: old, about: fmt.Sprintf(
		`Visitors with years of likes, at a fixed rate, on a Postgres with little memory and a slow disk. Latencies are those of feeds,
unless a column names likes. SQLite and tiers 4 and 5 have only %d users, whose likes fit in memory.`, l.scaled(fewUsers))}
	add := func(name string, s *oldSystem) {
		name = compared(old, name)
		p.add(name, light, s, s.visitsAfter(s.vacuum, l.visitRate/3))
		p.add(name, vacuumed, s, s.visitsAfter(s.vacuum, l.visitRate))
		if s.users.setup == old {
			p.add(name, changed, s, s.visitsAfter(s.changeRows, l.visitRate))
		}
	}
	whole := l.dataset(old)
	some := l.dataset(few)
	add(ownSQL, l.oldYardstick(l.yardstick(whole)))
	for _, program := range l.programs() {
		sites := []*site{l.site(1, whole), l.site(2, whole), l.site(3, whole), l.site(4, some), l.site(5, some), l.embeddedSite(some)}
		for _, s := range sites {
			name := s.useProgram(program)
			s.oneServer = true
			s.coldJava = s.setup == few // the import warms it up
			if s.tier == 3 {
				s.databases = 4
			}
			add(name, l.oldSite(s))
		}
	}
	return p
}

// oldSystem is a server with the old store, and the [runner.Stage] of its cases. The others are stopped meanwhile.
type oldSystem struct {
	*lab

	users    *audience
	up, down func(context.Context) error
	// drain, if set, waits until the likes are counted.
	drain func(context.Context) error
	// change is a statement that rewrites the rows of all likes.
	change     string
	unvacuumed bool

	// up sets these fields.
	pg        *baseline.Postgres // nil for SQLite
	databases []string
	pids      map[string]int
}

func (l *lab) oldYardstick(y *yardstick) *oldSystem {
	o := &oldSystem{lab: l, users: &y.audience, down: y.down, change: "update reactions set created_at = created_at"}
	o.up = func(ctx context.Context) error {
		err := y.up(ctx)
		o.pg = y.pg
		o.databases = []string{"postgres"}
		o.pids = y.pids
		return err
	}
	return o
}

func (l *lab) oldSite(s *site) *oldSystem {
	o := &oldSystem{lab: l, users: &s.audience, down: s.end, drain: s.drain, change: "update edges set was = was"}
	o.up = func(ctx context.Context) error {
		if err := s.enterWithHistories(ctx); err != nil {
			return err
		}
		o.pids = s.pids
		if s.embedded {
			return nil
		}
		o.pg = s.pg[0]
		o.databases = nil
		for i := range s.databases {
			o.databases = append(o.databases, s.databaseName(i))
		}
		return nil
	}
	return o
}

// enterWithHistories starts new processes with an empty Redis, so that no visitor is known from an earlier round.
func (s *site) enterWithHistories(ctx context.Context) error {
	isNew := s.sent == nil
	if err := s.Enter(ctx); err != nil {
		return err
	}
	s.unchecked = false
	err := errors.Join(s.stop(&s.api), s.stop(&s.aggregator))
	if isNew && s.setup == old {
		err = errors.Join(err, s.fillHistories(ctx))
	}
	if s.tier >= 2 {
		err = errors.Join(err, s.flushRedis(ctx))
	}
	if err := errors.Join(err, s.end(ctx)); err != nil {
		return err
	}
	return s.Enter(ctx)
}

// Enter implements [runner.Stage]. One user reads all items, so the items are warm and the visitors are not.
func (o *oldSystem) Enter(ctx context.Context) error {
	if err := o.up(ctx); err != nil {
		return err
	}
	time.Sleep(pageWarmup)
	all := make([]int64, o.users.Items)
	for i := range all {
		all[i] = int64(i + 1)
	}
	for items := range slices.Chunk(all, 2*pageSize) {
		path := string(o.users.appendPath(nil, feed, items))
		if err := o.users.call(ctx, http.MethodGet, path, o.users.userTokens[1], "", nil); err != nil {
			return err
		}
	}
	return nil
}

// Leave implements [runner.Stage].
func (o *oldSystem) Leave(ctx context.Context) (err error) {
	defer o.pause(ctx)
	if o.drain != nil {
		err = o.drain(ctx)
	}
	return errors.Join(err, o.users.recount(ctx, 1000), o.down(ctx))
}

func (o *oldSystem) vacuum(ctx context.Context) error {
	if !o.unvacuumed {
		return nil
	}
	o.unvacuumed = false
	return o.maintain(ctx, "vacuum (index_cleanup off)")
}

// changeRows rewrites 1 % of the likes. That clears about two thirds of the visibility map, as unlikes do between two runs
// of autovacuum.
func (o *oldSystem) changeRows(ctx context.Context) error {
	if o.unvacuumed {
		return nil
	}
	o.unvacuumed = true
	return o.maintain(ctx, o.change+" where random() < 0.01")
}

func (o *oldSystem) maintain(ctx context.Context, statement string) error {
	err := o.pg.LimitMemory(ctx, ampleMemory)
	for _, name := range o.databases {
		err = errors.Join(err, o.pg.Do(ctx, name, statement))
	}
	return err
}

func (o *oldSystem) visitsAfter(prepare func(context.Context) error, rate float64) measure {
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		if o.pg == nil {
			return o.visits(ctx, rate, d)
		}
		err := errors.Join(prepare(ctx), o.pg.Do(ctx, "postgres", "checkpoint"), o.pg.LimitMemory(ctx, oldMemory))
		if err != nil {
			return runner.Sample{}, err
		}
		return o.visits(ctx, rate, d)
	}
}

func (o *oldSystem) visits(ctx context.Context, rate float64, d time.Duration) (got runner.Sample, err error) {
	visitors, err := o.crowd(o.users)
	if err != nil {
		return got, err
	}
	visitors.online = visitors.online[:oldVisitorsOnline]
	visitors.keepsFeeds = true
	if _, err := load.Run(ctx, visitors.at(o.users.address, rate, pageWarmup)); err != nil {
		return got, err
	}
	before, err := o.misses(ctx)
	if err != nil {
		return got, err
	}
	got, err = visitors.measure(ctx, o.pids, rate, d)
	if err != nil {
		return got, err
	}
	after, err := o.misses(ctx)
	got.Set(bufferMisses, (after-before)/float64(got.Done))
	return got, errors.Join(err, visitors.checkFeeds())
}

// misses returns how many pages Postgres has not found in its buffers.
func (o *oldSystem) misses(ctx context.Context) (n float64, err error) {
	if o.pg == nil {
		return 0, nil
	}
	err = o.pg.On(ctx, "postgres", func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, "select sum(blks_read)::float8 from pg_stat_database").Scan(&n)
	})
	return n, err
}
