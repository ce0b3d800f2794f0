package tiers

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/ladder"
	"likectl/pkg/probe"
	"likectl/pkg/store"
)

// alive is for how long a commit is the store's sign of life. Under overload a ping waits in
// line with everything else; an instance that called itself not ready for that would send its
// load to the others, which have too much as well.
const alive = time.Second

// watchStore adds tier 1's store, and the dependency "writes": a store that answers reads may
// take no writes. Both learn from the outcome of every transaction, which it returns the hook
// for; next, unless nil, is told as well.
func (t *Tier) watchStore(db store.WriteProber, ping func(context.Context) error, next flushed) (flushed, error) {
	writes := probe.NewWrites(db.ProbeWrite)
	err := errors.Join(t.watch(string(t.stores.Engine), withoutStore, func(ctx context.Context) error {
		if writes.Within(alive) {
			return nil
		}
		return ping(ctx)
	}), t.watch("writes", withoutWrites, writes.Check))
	return func(kind string, n int, took time.Duration, err error) {
		writes.Done(err)
		if next != nil {
			next(kind, n, took, err)
		}
	}, err
}

// guardDatabase puts a circuit breaker before a database that everything is written to, and
// returns it with who is to be told of the outcome of every transaction. What is guarded
// lacks its role and its policy; its probe, if it has one, is asked after the database has
// shown that it takes writes.
func (t *Tier) guardDatabase(db store.WriteProber, c ladder.BackendConfig) (guard *ladder.Backend, done func(error), err error) {
	writes, then := probe.NewWrites(db.ProbeWrite), c.Probe
	c.Role, c.Policy = ladder.Primary, ladder.CounterDBPolicy()
	c.Probe = func(ctx context.Context) error {
		ask := writes.Check
		if !guard.Up() { // reads may have failed alone, and would again
			ask = writes.Ask
		}
		if err := ask(ctx); err != nil || then == nil {
			return err
		}
		return then(ctx)
	}
	guard, err = t.guard(c)
	return guard, func(err error) {
		// What the breaker has refused was never tried: counted as a failure, what is tried
		// again and again would keep it open for good.
		if !ladder.Refused(err) {
			writes.Done(err)
		}
	}, err
}

// told is a database whose own transactions somebody is told of: what became of one that
// it did not take, as in a spool, says nothing about it.
type told struct {
	Store
	done func(error)
}

func (d told) Commit(ctx context.Context, c store.Commit, out []store.Written) error {
	err := d.Store.Commit(ctx, c, out)
	d.done(err)
	return err
}

func (d told) Add(ctx context.Context, adds []store.Add, dirty *int64, out []store.Added) error {
	err := d.Store.Add(ctx, adds, dirty, out)
	d.done(err)
	return err
}

// flushed is told of a transaction of n mutations of a kind.
type flushed = func(kind string, n int, took time.Duration, err error)

// watch adds a backend that the tier cannot do without. Tier 1 asks its store itself,
// so that every error is the store's own: here is only what it is told of.
func (t *Tier) watch(name, means string, probe func(context.Context) error) error {
	policy := ladder.CounterDBPolicy()
	policy.TripAfter = 1 // nothing but what is shown depends on it
	b, err := ladder.NewBackend(ladder.BackendConfig{
		Name: name, Role: ladder.Primary, Means: means, Vital: true, Policy: policy, Probe: probe,
	})
	if err != nil {
		return err
	}
	t.Backends = append(t.Backends, b)
	return nil
}

// guard adds a backend that the tier can do without for a while.
func (t *Tier) guard(c ladder.BackendConfig) (*ladder.Backend, error) {
	b, err := ladder.NewBackend(c)
	if err == nil {
		t.Backends = append(t.Backends, b)
	}
	return b, err
}

// proven tells the guard of a backend that it has answered already, when it was opened.
// Of one that never has, the first probe that is late opens the breaker; while everything
// starts at once, that of a busy machine is, and the first likes would be spooled for it.
func proven(ctx context.Context, b *ladder.Backend) {
	_ = b.Do(ctx, func(context.Context) error { return nil }) // which does not fail
}

// saying returns a function that gives a text while something is so, and else none.
func saying(so func() bool, text string) func() string {
	return func() string {
		if so() {
			return text
		}
		return ""
	}
}

// What it means at tier 1 that its store is away.
const (
	withoutStore  = "requests that need the store get 503 and are not applied; acknowledged writes are safe"
	withoutWrites = "likes and all other writes are answered 503 and not applied; reads work if the database is up; acknowledged writes are safe"
)

// guardCache puts a circuit breaker before Redis.
func (t *Tier) guardCache(means string, instead func() string) (*ladder.Backend, error) {
	policy := ladder.RedisPolicy()
	policy.Timeout, policy.ProbeTimeout = t.cfg.Redis.Timeout, t.cfg.Redis.Timeout
	return t.guard(ladder.BackendConfig{Name: "redis", Role: ladder.Cache, Policy: policy, Probe: t.stores.Cache.Ping, Means: means, Instead: instead})
}
