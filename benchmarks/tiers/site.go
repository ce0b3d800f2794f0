package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"time"

	"likectl/benchmarks/harness/runner"
)

// site is a system that serves a simulated application with signed-in users. Its dataset is loaded with `likectl import`.
type site struct {
	*system
	audience

	// warmed is the API process whose caches were last filled. After a restart, the new process must be warmed again.
	warmed *instance
}

func (l *lab) site(tier int, d *dataset) *site {
	s := &site{system: l.system(fmt.Sprint(d.setup, tier), tier), audience: newAudience(d)}
	s.more = "counters: {heart: {id: 10, kind: set}, up: {id: 11, kind: set}, down: {id: 12, kind: set}}\n"
	s.more += "ids: {users: text, items: text}\n"
	s.limits = "ip: [{limit: 100000000, window: 1m}], like: [{limit: 10000, window: 1m}], view: [{limit: 1000000, window: 1m}]"
	s.newPostgres = d.openPostgres
	s.entered, s.script = s.load, s.likeScript
	s.audit = func(ctx context.Context) error { return s.recount(ctx, s.Items) }
	return s
}

// onSQLite is the name of tier 1 on the embedded store.
const onSQLite = "SQLite"

func (l *lab) embeddedSite(d *dataset) *site {
	s := l.site(1, d)
	s.name = d.setup + "sqlite"
	s.embedded = true
	return s
}

// systemName returns the site's name in a comparison.
func (s *site) systemName() string {
	if s.embedded {
		return onSQLite
	}
	return tierName(s.tier)
}

// useProgram makes the site run an earlier binary, unless program is empty. It returns the site's name in a comparison.
func (s *site) useProgram(program string) string {
	s.program = program
	if program == "" {
		return s.systemName()
	}
	s.name += "before"
	return s.systemName() + " before"
}

// load imports the dataset into a running site, unless it is there already.
func (s *site) load(ctx context.Context) error {
	if s.address, s.serviceToken = s.api.Addr, s.Token; s.sent != nil {
		return nil
	}
	err := s.generate(s.lab)
	kinds := []string{"items", "blocks", "likes"}
	if s.setup == old {
		kinds = []string{"items", "blocks"}
	}
	for _, kind := range kinds {
		if err == nil {
			err = s.importKind(ctx, kind)
		}
	}
	if err == nil {
		err = s.drain(ctx)
	}
	if err != nil {
		return err
	}
	s.sent, s.unchecked = maps.Clone(s.first), true
	if s.embedded {
		return nil
	}
	return s.pg[0].Do(ctx, s.name, "vacuum analyze")
}

func (s *site) importKind(ctx context.Context, kind string) error {
	args := []string{"import", s.file(kind), "--kind", kind}
	if kind == "items" || kind == "likes" {
		args = append(args, "--item-type", "post")
	}
	began := time.Now()
	_, err := s.admin(ctx, args...)
	fmt.Fprintf(os.Stderr, "%s: the import of %s took %.1f s\n", s.name, kind, time.Since(began).Seconds())
	return err
}

// pageWarmup is how long reads are sent before their measurement starts. A new process is slower for its first 6 s.
// During that time it assumes that Redis may have failed over, and refreshes every cached count in use, not only the
// counts that have changed.
const pageWarmup = 8 * time.Second

// firstWarmup is how long a new process serves feeds before its first measurement.
const firstWarmup = 4 * time.Second

// warm fills the caches of a new process.
func (s *site) warm(ctx context.Context) error {
	if s.warmed == s.api {
		return nil
	}
	s.warmed, s.unchecked = s.api, true
	if s.tier >= 2 {
		time.Sleep(time.Until(s.api.started.Add(pageWarmup)))
	}
	err := s.warmCaches(ctx)
	if err == nil {
		_, err = s.read(ctx, s.readLoad(feed, max(warmup, time.Duration(s.scaled(int(firstWarmup))))))
	}
	return err
}

func (s *site) read(ctx context.Context, l runner.Load) (runner.Sample, error) {
	l.Address = s.api.Addr
	l.PIDs = s.pids
	got, _, err := runner.Drive(ctx, l)
	return got, err
}

// reads measures pages or feeds with warm caches.
func (s *site) reads(load runner.Traffic) measure {
	return func(ctx context.Context, d time.Duration) (got runner.Sample, err error) {
		if err = s.warm(ctx); err == nil {
			_, err = s.read(ctx, s.readLoad(load, warmup))
		}
		if err != nil {
			return got, err
		}
		return s.readNow(ctx, load, s.readLoad(load, d))
	}
}

// readNow measures a load without a warm-up. The name is that of its profile.
func (s *site) readNow(ctx context.Context, name runner.Traffic, l runner.Load) (got runner.Sample, err error) {
	s.unchecked = true
	err = s.profiled(ctx, name, l.Duration, func() (err error) { got, err = s.read(ctx, l); return err })
	return got, err
}

func (s *site) likeClosedLoop(ctx context.Context, d time.Duration) (runner.Sample, error) {
	if err := s.warm(ctx); err != nil {
		return runner.Sample{}, err
	}
	return s.closedLoop(like)(ctx, d)
}
