package redis

import (
	"cmp"
	"context"
	"errors"
	"time"

	"likectl/pkg/store"
)

// All instances of a store must use one Redis, since each updates only its own. An address proves nothing: 127.0.0.1 names
// another server on every machine. So the store's database leases the cache to one server, known by its replication id,
// and all instances on that server renew the lease. For the other instances, Redis counts as down.
const (
	leaseTTL     = 10 * time.Second
	leaseTimeout = time.Second
)

// ErrOtherRedis means that the store's instances keep their cache in another Redis.
var ErrOtherRedis = errors.New("this store's other instances use another Redis, so this one is bypassed; give all instances the same redis.addrs")

// CheckLease returns [ErrOtherRedis] if another Redis has the lease. It changes nothing.
func (s *Store) CheckLease(ctx context.Context, leases store.CacheLeases) error {
	holder, err := leases.CacheServer(ctx, s.cfg.Prefix, leaseTTL)
	own := s.serverID(ctx)
	if holder != "" && own != "" && holder != own {
		return ErrOtherRedis
	}
	return err
}

// leaseWatch holds one process's view of the lease.
type leaseWatch struct {
	// server is the Redis for which this process holds the lease, or "".
	server  string
	renewed time.Time
	// refused is set while another Redis has the lease. waited counts the answers in a row that have said so.
	refused bool
	waited  int
	// tookOver is set if writes have bypassed this Redis, until a new term has ended its entries.
	tookOver bool
}

// checkLease reports whether the process may use this Redis, and closes the gate if not.
func (w *ownerWatch) checkLease(ctx context.Context, t Tenant) bool {
	refusedBefore := w.lease.refused
	w.lease.renew(ctx, w.s, t)
	if !w.lease.refused {
		return true
	}
	if !refusedBefore {
		w.s.cfg.Logger.ErrorContext(ctx, "reads go to the database; no like is lost", "redis", w.s.String(), "error", ErrOtherRedis)
	}
	w.s.gate.last.Store(&access{refusal: ErrOtherRedis})
	return false
}

// renew takes or renews the lease if that is due. While Redis or the database is down, the last decision stays in force.
func (l *leaseWatch) renew(ctx context.Context, s *Store, t Tenant) {
	if !t.Claims || t.Leases == nil || time.Since(l.renewed) < renewOwnerAfter {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()

	server := cmp.Or(s.serverID(ctx), l.server)
	if server == "" {
		return
	}
	// After an outage of the database, the holder gets a head start.
	takeExpired := !l.refused || l.waited > headStart
	held, before, err := t.Leases.LeaseCache(ctx, store.CacheLease{Prefix: s.cfg.Prefix, Server: server, Previous: l.server, TakeExpired: takeExpired, TTL: leaseTTL})

	switch {
	case err != nil:
		l.waited = 0
	case held:
		succeeded := before != "" && before != server && before != l.server
		*l = leaseWatch{server: server, renewed: time.Now(), tookOver: l.tookOver || succeeded}
	default:
		*l = leaseWatch{refused: true, waited: l.waited + 1}
	}
}

// serverID returns the replication id of the master that has the owner's marker, or "" if that is out of reach.
func (s *Store) serverID(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, min(dialFactor*s.cfg.Timeout, leaseTimeout/2))
	defer cancel()
	master, err := s.client.MasterForKey(ctx, s.ownerKey())
	if err != nil {
		return ""
	}
	id, _ := parseReplication(master.Info(ctx, "replication").Val())
	return id
}
