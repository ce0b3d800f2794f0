package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/load"
	"likectl/benchmarks/process"
	"likectl/benchmarks/workload"
	migration "likectl/migrate"
	"likectl/pkg/porttest"
)

// rest is what a tier does while it is not being migrated.
type rest struct{ knee, p99, imports float64 }

// moves migrates one instance up through the tiers and down again, under likes at a third of the
// fastest rate that the slower tier sustains.
func (l *lab) moves(ctx context.Context, o options) (text string, err error) {
	rests := map[int]rest{}
	for tier := o.bottom; tier <= o.top; tier++ {
		if rests[tier], err = l.atRest(ctx, tier, o); err != nil {
			return "", err
		}
	}
	s, file, err := l.startMovable(ctx, o.bottom)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	if err := l.whole(ctx, s); err != nil {
		return "", err
	}
	if err := l.importLikes(ctx, s, o.imported); err != nil {
		return "", err
	}
	text = "\n## Migrations under load\n\nLatencies are in milliseconds, from when a like was due. *At rest* is the slower tier at the same rate.\n\n" +
		"| move | likes/s | seconds | likes | failed | P99 at rest | P99 | slowest | edges copied/s | target's import/s |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n"
	for step, rungs := 1, o.top-o.bottom; step <= 2*rungs; step++ {
		from, to := s.tier, o.bottom+min(step, 2*rungs-step)
		fmt.Fprintf(os.Stderr, "tier %d to %d\n", from, to)
		slower := rests[from]
		if rests[to].knee < slower.knee {
			slower = rests[to]
		}
		target, err := file(to, step)
		if err != nil {
			return "", err
		}
		m, err := l.move(ctx, s, target, slower.knee/3)
		if err != nil {
			return "", err
		}
		s.tier = to
		text += fmt.Sprintf("| %d to %d | %.0f | %.1f | %d | %d | %s | %s | %s | %s | %.0f |\n", from, to, slower.knee/3, m.took.Seconds(), m.Sent, m.Sent-m.OK,
			figure(slower.p99), figure(float64(m.Latency.ValueAtQuantile(99))/1000), figure(float64(m.Latency.Max())/1000), figure(m.copied), rests[to].imports)
		fmt.Fprint(os.Stderr, text[strings.LastIndex(text[:len(text)-1], "\n")+1:])
	}
	_, err = l.Command(ctx, nil, "reconcile", "--all", "--dry-run", "--admin", s.admin, "--data", l.Data)
	return text, err
}

func (l *lab) atRest(ctx context.Context, tier int, o options) (r rest, err error) {
	s, err := l.start(ctx, tier)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	began := time.Now()
	if err := errors.Join(l.importLikes(ctx, s, o.imported), l.applied(ctx, s)); err != nil {
		return r, err
	}
	r.imports = float64(o.imported) / time.Since(began).Seconds()
	fastest, err := l.atRate(ctx, s, "write", 0, o.length, nil)
	if err != nil {
		return r, err
	}
	third, err := l.atRate(ctx, s, "write", fastest.Sustained/3, o.length, nil)
	r.knee, r.p99 = fastest.Sustained, third.P99
	fmt.Fprintf(os.Stderr, "tier %d at rest: %+v\n", tier, r)
	return r, err
}

func (l *lab) importLikes(ctx context.Context, s *system, imported int) error {
	file, lines := filepath.Join(l.Dir, "likes.csv"), []byte("user_id,item_id,item_type\n")
	for i := range imported {
		lines = fmt.Appendf(lines, "%d,%d,post\n", 1+i*7919%population, 2+i%(1+imported/10))
	}
	if err := os.WriteFile(file, lines, 0o600); err != nil {
		return err
	}
	_, err := l.Command(ctx, nil, "import", file, "--admin", s.admin, "--data", l.Data)
	return err
}

// startMovable starts a tier on a database of its own. file writes the configuration of a tier on
// that database, with a topic that no earlier step has used.
func (l *lab) startMovable(ctx context.Context, tier int) (s *system, file func(tier, step int) (string, error), err error) {
	dsn, err := l.newDatabase(ctx, "moves")
	if err != nil {
		return nil, nil, err
	}
	file = func(tier, step int) (string, error) {
		name, text := filepath.Join(l.Dir, fmt.Sprint("step", step, ".yaml")), fmt.Sprintf("tier: %d\npostgres: {dsn: %q}\n", tier, dsn)
		if tier >= 2 {
			text += fmt.Sprintf("redis: {addrs: [%q]}\n", l.redis.Addr())
		}
		if tier >= 3 {
			text += fmt.Sprintf("kafka: {addrs: [%q], topic: moves%d, replication: 1, min_isr: 1}\n", l.kafka.Addr(), step)
		}
		if tier >= 4 {
			text += fmt.Sprintf("cassandra: {addrs: [%q], keyspace: moves, replication: 1}\n", l.cassandra.Addr())
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			return "", err
		}
		_, err := l.Command(ctx, nil, "schema", "up", "-c", name, "--data", l.Data)
		return name, err
	}
	first, err := file(tier, 0)
	if err != nil {
		return nil, nil, err
	}
	admin, err := porttest.Addr(ctx)
	if err != nil {
		return nil, nil, err
	}
	s = &system{tier: tier, admin: "http://" + admin}
	s.api, err = process.Start(ctx, l.Dir, []string{"LIKECTL_LIMITS_ENABLED=false", "LIKECTL_STOP_DELAY=0s"}, l.Likectl, func(addr string) []string {
		s.url = &url.URL{Scheme: "http", Host: addr}
		return []string{"serve", "-c", first, "--listen", addr, "--admin-listen", admin, "--data", l.Data}
	})
	return s, file, err
}

// moved is what the likes met during a move.
type moved struct {
	load.Stats
	took time.Duration
	// copied is the edges a second of `migrate start`; 0 if the tiers share them.
	copied float64
}

func (l *lab) move(ctx context.Context, s *system, target string, rate float64) (m moved, err error) {
	c, err := l.load(s, "write", rate, time.Hour)
	if err != nil {
		return m, err
	}
	c.Poisson, c.Warmup = true, time.Second
	loading, stop := context.WithCancel(ctx)
	defer stop()
	var likes errgroup.Group
	ticked := make(chan struct{}, 1)
	c.Tick = func(load.Interval) {
		select {
		case ticked <- struct{}{}:
		default:
		}
	}
	likes.Go(func() error {
		defer close(ticked)
		got, err := load.Run(loading, c.Load())
		if loading.Err() == nil {
			return err
		}
		m.Stats = got.Kinds[workload.Write]
		return nil
	})
	<-ticked
	migrate := func(action string) (string, error) {
		return l.Command(ctx, nil, "migrate", action, "--target", target, "--execute", "--output", "json", "--admin", s.admin, "--data", l.Data)
	}
	began := time.Now()
	said, err := migrate("start")
	copying := time.Since(began)
	var status migration.Status
	if err == nil {
		err = json.Unmarshal([]byte(said), &status)
	}
	if err == nil && status.Record.Copies() {
		var backfill struct{ Rows float64 }
		err = json.Unmarshal(status.Record.Checkpoints["backfill"], &backfill)
		m.copied = backfill.Rows / copying.Seconds()
	}
	if err == nil {
		_, err = migrate("run")
	}
	took := time.Since(began)
	stop()
	err = errors.Join(err, likes.Wait())
	m.took = took
	return m, err
}
