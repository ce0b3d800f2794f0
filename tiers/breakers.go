package tiers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/multidb"
)

// skipPingFor is how long the health check skips its ping after a successful commit. Under overload, a ping queues behind
// other work and may time out. Reporting "not ready" then would push load onto instances that are just as busy.
const skipPingFor = time.Second

// watchStore adds health checks for tier 1's store: one for connectivity, and one named "writes", since a store may be
// read-only. It returns a hook that reports each transaction's outcome to these checks, and then calls next unless next
// is nil.
func (t *Tier) watchStore(db store.WriteProber, ping func(context.Context) error, next flushed) (flushed, error) {
	writes := breaker.NewWriteProbe(db.ProbeWrite)
	var err error
	if t.cfg.Tier == 1 && t.cfg.Postgres.ReplicaReads && t.stores.replicaOf(0) != nil {
		err = t.watchWithReplica(ping, writes.Check)
	} else {
		connected := func(ctx context.Context) error {
			if writes.Within(skipPingFor) {
				return nil
			}
			return ping(ctx)
		}
		err = errors.Join(t.watch(string(t.stores.Engine), withoutStore, connected), t.watch("writes", withoutWrites, writes.Check))
	}
	return func(kind string, n int, took time.Duration, err error) {
		writes.Done(err)
		if next != nil {
			next(kind, n, took, err)
		}
	}, err
}

// guardDatabase adds a circuit breaker for a primary database. It returns the breaker, and a function to call with the
// outcome of each transaction. It overwrites c.Role and c.Policy. The breaker's health probe first checks that the
// database accepts writes, and then runs c.Probe if that is set.
func (t *Tier) guardDatabase(db store.WriteProber, c breaker.BackendConfig) (guard *breaker.Backend, done func(error), err error) {
	writes, then := breaker.NewWriteProbe(db.ProbeWrite), c.Probe
	c.Role, c.Policy = breaker.Primary, t.databasePolicy()
	c.Probe = func(ctx context.Context) error {
		ask := writes.Check
		if !guard.Up() { // during an outage, check reads too: they may be the only thing failing
			ask = writes.Ask
		}
		if err := ask(ctx); err != nil || then == nil {
			return err
		}
		return then(ctx)
	}
	guard, err = t.guard(c)
	return guard, func(err error) {
		// A call that the breaker rejected must not count as a failure. Otherwise retries would keep the breaker open forever.
		if !breaker.Refused(err) {
			writes.Done(err)
		}
	}, err
}

// databasePolicy returns a policy whose timeout does not cut the configured ones short. The store itself gives up a second
// after the statement timeout, with a more exact error.
func (t *Tier) databasePolicy() breaker.Policy {
	p := breaker.CounterDBPolicy()
	p.Timeout = max(p.Timeout, t.cfg.Postgres.StatementTimeout+2*time.Second, t.cfg.Write.Timeout, t.cfg.Tally.Timeout)
	return p
}

// reportingStore wraps a database and reports each transaction's outcome. It never sees writes that go only to the spool, because
// a spooled write says nothing about the database's health.
type reportingStore struct {
	multidb.DB
	done func(error)
}

func (d reportingStore) Commit(ctx context.Context, c store.Commit, out []store.Written) error {
	err := d.DB.Commit(ctx, c, out)
	d.done(err)
	return err
}

func (d reportingStore) Add(ctx context.Context, adds []store.Add, dirty *int64, out []store.Added) error {
	err := d.DB.Add(ctx, adds, dirty, out)
	d.done(err)
	return err
}

// flushed is called after each transaction of n mutations.
type flushed = func(kind string, n int, took time.Duration, err error)

// watch adds a health check for a backend without which the process cannot serve. The check is implemented as a circuit
// breaker, but no requests go through that breaker, so callers see the store's own errors.
func (t *Tier) watch(name, means string, probe func(context.Context) error) error {
	policy := breaker.CounterDBPolicy()
	policy.TripAfter = 1 // this breaker only affects the reported status
	_, err := t.guard(breaker.BackendConfig{Name: name, Role: breaker.Primary, Means: means, Vital: true, Policy: policy, Probe: probe})
	return err
}

// guard adds a circuit breaker for a backend.
func (t *Tier) guard(c breaker.BackendConfig) (*breaker.Backend, error) {
	if c.Role == breaker.Primary {
		c.Instead = t.rescueOr(c.Instead)
	}
	c.Instead = t.standbyOr(c.Instead)
	b, err := breaker.NewBackend(c)
	if err == nil {
		t.Backends = append(t.Backends, b)
	}
	return b, err
}

// standbyOr replaces a backend's other messages, which describe a tier that takes likes, while the tier is a standby.
func (t *Tier) standbyOr(other func() string) func() string {
	return func() string {
		switch {
		case t.role.is(Standby):
			return fmt.Sprintf("tier %d is open only for a migration and does not serve; the migration may have to wait", t.cfg.Tier)
		case other != nil:
			return other()
		default:
			return ""
		}
	}
}

// rescueOr puts the rescue of a deleted SQLite file before a database's other message, which calls its data safe.
func (t *Tier) rescueOr(other func() string) func() string {
	return func() string {
		for _, db := range t.stores.Databases {
			file, ok := db.(interface{ Rescue() string })
			if !ok {
				continue
			}
			if advice := file.Rescue(); advice != "" {
				return advice
			}
		}
		if other == nil {
			return ""
		}
		return other()
	}
}

// markHealthy records a first success for a backend that has just been opened.
// Otherwise one slow probe during a busy startup would open the breaker and
// spool the first likes.
func markHealthy(ctx context.Context, b *breaker.Backend) {
	_ = b.Do(ctx, func(context.Context) error { return nil }) // cannot fail
}

// messageIf returns a function that returns text while the given condition is true, and "" otherwise.
func messageIf(so func() bool, text string) func() string {
	return func() string {
		if so() {
			return text
		}
		return ""
	}
}

// These status messages describe the effects of an outage at tier 1.
const (
	withoutStore  = "requests that need the store get 503 and are not applied; acknowledged writes are safe"
	withoutWrites = "likes and all other writes are answered 503 and not applied; reads work if the database is up; acknowledged writes are safe"
)

// guardCache adds a circuit breaker for Redis.
func (t *Tier) guardCache(means string, instead func() string) (_ *breaker.Backend, err error) {
	t.cache, err = t.guardRedis(t.stores.Cache, breaker.BackendConfig{
		Name: "redis", Role: breaker.Cache, Means: means, Instead: instead,
		NodeMeans: "the Redis master with this slot does not answer, so more reads go to the database; nothing is lost",
	})
	return t.cache, err
}

// guardRedis sets the policy and the probes of c, and adds the circuit breaker.
func (t *Tier) guardRedis(masters store.Nodes, c breaker.BackendConfig) (*breaker.Backend, error) {
	c.Policy = breaker.RedisPolicy()
	c.Policy.Timeout = t.cfg.Redis.Timeout
	c.Policy.ProbeTimeout = 3 * t.cfg.Redis.Timeout // the probe limits each master itself
	c.Probe = masters.ProbeNodes
	c.NodesDown = masters.NodesDown
	return t.guard(c)
}
