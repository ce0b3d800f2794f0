package tiers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store/postgres"
	"likectl/tiers/internal/failover"
)

// database holds the sources of one database's rows. The replica may be nil.
type database struct {
	breaker *breaker.Backend
	replica *failover.Replica
}

func (s *Stores) replicaOf(database int) *postgres.Replica {
	if database >= len(s.Replicas) {
		return nil
	}
	return s.Replicas[database]
}

// addDatabase records the circuit breaker of the next database, and returns its replica or nil.
func (t *Tier) addDatabase(circuit *breaker.Backend) (*failover.Replica, error) {
	n := len(t.sources)
	t.sources = append(t.sources, database{breaker: circuit})
	server := t.stores.replicaOf(n)
	primary := t.stores.shared(n)
	if server == nil || primary == nil {
		return nil, nil //nolint:nilnil // there is no replica
	}

	r := &failover.Replica{Server: server}
	r.Replica = server.Standing
	r.MaxLag = t.cfg.Visibility.Cache
	r.MaxSilence = t.cfg.Visibility.Stale
	r.Counted = t.counted
	r.Primary = afterHandover(primary.Standing, circuit.Err)

	name := "replica"
	if len(t.stores.Databases) > 1 {
		name = fmt.Sprint("replica-", n)
	}
	var err error
	r.Breaker, err = t.guard(breaker.BackendConfig{
		Name: name, Role: breaker.Replica, Policy: t.databasePolicy(), Probe: r.Probe,
		Means:   "no effect while the primary is up; without both, only cached values can be read",
		Instead: messageIf(r.Promoted, "it was promoted, so the database has no standby; build a new one, and point replica_dsn at it"),
	})
	if err != nil {
		return nil, err
	}

	t.sources[n].replica = r
	if n == 0 {
		t.Standby, t.StandbyGuarded, t.StandbyComplete = server, r.Do, r.Complete
	}
	return r, nil
}

// handover is the time for the requests that found a primary down to finish on its replica.
const handover = time.Second

// afterHandover returns a poll that fails until the primary has taken the reads back. The replica trails a primary that has
// just returned, and refusing it any sooner would leave requests without a source.
func afterHandover(poll failover.Poll, down func() error) failover.Poll {
	var outage error
	var lastDown time.Time
	return func(ctx context.Context) (postgres.Standing, error) {
		if err := down(); err != nil {
			outage = err
			lastDown = time.Now()
		}
		if time.Since(lastDown) < handover {
			return postgres.Standing{}, outage
		}
		return poll(ctx)
	}
}

// hasReplica reports whether the first database has a replica.
func (t *Tier) hasReplica() bool { return len(t.sources) > 0 && t.sources[0].replica != nil }

func (t *Tier) replicaAnswers() bool { return t.hasReplica() && t.sources[0].replica.Usable() }

// counted returns a time up to which the primaries have counted all likes, or zero.
func (t *Tier) counted() time.Time {
	if t.Applied != nil {
		return t.Applied()
	}
	return t.Clock.Time()
}

// followReplicas compares each replica with its primary until the tier closes. It gives them a moment, so that the first
// health check does not report a good replica as down.
func (t *Tier) followReplicas(ctx context.Context) {
	for _, db := range t.sources {
		if db.replica != nil {
			t.opened.Go(ctx, "replica's place", db.replica.Run)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	refused := func(db database) bool { return db.replica != nil && db.replica.Refusal() != nil }
	for slices.ContainsFunc(t.sources, refused) {
		if err := retry.Sleep(ctx, 10*time.Millisecond); err != nil {
			return
		}
	}
}

// ReplicaLag returns how far the slowest replica was behind when it was last probed.
func (t *Tier) ReplicaLag() (lag time.Duration) {
	for _, db := range t.sources {
		if db.replica != nil {
			lag = max(lag, db.replica.Behind())
		}
	}
	return lag
}

// Sources returns each database with its circuit breaker and its replica. It returns nil for SQLite.
func (t *Tier) Sources() []preload.Database {
	all := make([]preload.Database, len(t.stores.Databases))
	for n := range all {
		primary := t.stores.shared(n)
		if primary == nil {
			return nil
		}
		all[n].Primary = primary
	}
	for n, db := range t.sources {
		all[n].Breaker = db.breaker
		if db.replica != nil {
			all[n].Replica = db.replica
		}
	}
	return all
}
