package redis

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/store"
)

// The keys under one prefix belong to one store, which a marker names. The store's servers renew the marker, and put it
// back after an eviction. For the processes of any other store Redis counts as down, except that they can delete keys.
//
// A store takes over a Redis whose marker is no longer renewed. That begins a new term. The term is part of every value's
// label (see history.go), so the earlier owner's values are misses, even those that a stalled process writes later.
// Earlier releases know only the empty term, so a store keeps that one wherever it safely can.
const (
	checkOwnerEvery = 500 * time.Millisecond
	renewOwnerAfter = 3 * time.Second
	abandonedAfter  = 15 * time.Second
	// headStart is the number of checks for which a waiting store leaves a lost or outdated marker to its owner, which
	// could not renew it during an outage of Redis.
	headStart = 10
)

// ErrOtherStore means that another store keeps its cache in this Redis.
var ErrOtherStore = errors.New("another store uses this Redis")

var errOwnerUnknown = errors.New("this process cannot tell yet which store uses this Redis")

// Tenant describes a process that wants to use the cache.
type Tenant struct {
	// Store is the identity of its store. While that is empty, Secret, a fingerprint, must match the marker's.
	Store, Secret string
	// Claims lets it write the marker.
	Claims bool
	// Alone means that no other instance of its store runs. The keys in an unmarked Redis may then be another store's.
	Alone bool
	// Leases is nil if the store's instances need not share this Redis; see lease.go.
	Leases store.CacheLeases
}

// marker is the value of the key that names the owner. It is zero if the key is missing.
type marker struct {
	store, secret, term string
	renewed             time.Time
}

func (m marker) String() string {
	return fmt.Sprintf("%s,%s,%s,%d", m.store, m.secret, m.term, m.renewed.Unix())
}

func parseMarker(text string) marker {
	fields := strings.Split(text, ",")
	if len(fields) < 4 {
		return marker{}
	}
	seconds, _ := strconv.ParseInt(fields[3], 10, 64) // a marker without a time is abandoned
	return marker{fields[0], fields[1], fields[2], time.Unix(seconds, 0)}
}

func (m marker) names(t Tenant) bool {
	if t.Store == "" {
		return t.Secret != "" && t.Secret == m.secret
	}
	return t.Store == m.store
}

func (m marker) live() bool { return time.Since(m.renewed) < abandonedAfter }

func (m marker) refusal() error {
	return fmt.Errorf("%w (store %s), so it is bypassed; give each store its own Redis, or stop the other store's servers and wait half a minute", ErrOtherStore, m.store)
}

// swapMarkerScript replaces the marker ARGV[1] by ARGV[2], and returns the current one. It deletes first, since a
// script that has written is no longer held to maxmemory.
const swapMarkerScript = `
local found = redis.call('GET', KEYS[1]) or ''
if found ~= ARGV[1] then return found end
redis.call('DEL', KEYS[1])
redis.call('SET', KEYS[1], ARGV[2])
return ARGV[2]`

func (s *Store) ownerKey() string { return s.cfg.Prefix + "owner" }

func (s *Store) readMarker(ctx context.Context) (string, error) {
	text, err := s.client.Get(ctx, s.ownerKey()).Result()
	if errors.Is(err, driver.Nil) {
		return "", nil
	}
	return text, err
}

// CheckOwner returns [ErrOtherStore] if the servers of a store with another identity use the cache. It changes nothing.
func (s *Store) CheckOwner(ctx context.Context, identity string) error {
	text, err := s.readMarker(ctx)
	if m := parseMarker(text); m.live() && m.store != identity {
		return m.refusal()
	}
	return err
}

// access is the result of the last check of the marker.
type access struct {
	term    string
	refusal error
}

// gate holds a process's access. The zero value admits it, in the empty term.
type gate struct{ last atomic.Pointer[access] }

func (g *gate) access() access {
	if a := g.last.Load(); a != nil {
		return *a
	}
	return access{}
}

func (g *gate) term() string   { return g.access().term }
func (g *gate) refusal() error { return g.access().refusal }

// Refusal returns an error while this process must not use the cache, for callers of [Store.Client].
func (s *Store) Refusal() error { return s.gate.refusal() }

// ownerWatch keeps a store's gate current.
type ownerWatch struct {
	s      *Store
	tenant func() Tenant
	// decided is set once a check has succeeded.
	decided bool
	// rival is set while another store is the last known owner. vacant counts the checks in a row that did not find it alive.
	rival  bool
	vacant int
	lease  leaseWatch
}

// WatchOwner restricts the cache to the store that owns it. It checks once, and returns a function that goes on checking
// until its context ends.
func (s *Store) WatchOwner(ctx context.Context, tenant func() Tenant) (watch func(context.Context)) {
	w := s.newOwnerWatch(tenant)
	_ = w.check(ctx) // the gate refuses with this error
	job := lifecycle.Job{
		Name:    "cache owner",
		Warning: "could not check which store uses this Redis; the last decision stays in force",
		Log:     s.cfg.Logger,
		Every:   checkOwnerEvery,
	}
	return func(ctx context.Context) { job.Run(ctx, w.check) }
}

func (s *Store) newOwnerWatch(tenant func() Tenant) *ownerWatch {
	s.gate.last.Store(&access{refusal: errOwnerUnknown})
	return &ownerWatch{s: s, tenant: tenant}
}

// check keeps the last decision while the marker is out of reach, since a cluster's other nodes may still work.
func (w *ownerWatch) check(ctx context.Context) error {
	t := w.tenant()
	if !w.checkLease(ctx, t) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, dialFactor*w.s.cfg.Timeout)
	defer cancel()
	m, err := w.claim(ctx, t)
	if err == nil {
		w.decide(ctx, t, m)
		return nil
	}
	w.vacant = 0
	if !w.decided {
		w.s.gate.last.Store(&access{refusal: fmt.Errorf("%w: %w", errOwnerUnknown, err)})
	}
	return err
}

func (w *ownerWatch) decide(ctx context.Context, t Tenant, m marker) {
	next := w.s.gate.access()
	switch {
	case m.names(t):
		next = access{term: m.term}
		w.rival = false
	case m.store != "":
		next.refusal = m.refusal()
		if t.Claims && !w.rival {
			w.s.cfg.Logger.ErrorContext(ctx, "reads go to the database; no like is lost", "redis", w.s.String(), "error", next.refusal)
		}
		w.rival = true
	case !w.rival: // only an earlier release may be using it
		next.refusal = nil
	}
	w.decided = true
	w.s.gate.last.Store(&next)
}

// claim writes the marker if that is due, and returns the current one.
func (w *ownerWatch) claim(ctx context.Context, t Tenant) (marker, error) {
	text, err := w.s.readMarker(ctx)
	found := parseMarker(text)
	if err != nil || !t.Claims {
		return found, err
	}
	w.vacant++
	if found.live() {
		w.vacant = 0
	}
	if !w.due(t, found) {
		return found, nil
	}
	term, err := w.nextTerm(ctx, t, found)
	if err != nil {
		return found, err
	}
	own := marker{t.Store, t.Secret, term, time.Now()}
	text, err = w.s.client.Eval(ctx, swapMarkerScript, []string{w.s.ownerKey()}, text, own.String()).Text()
	if text == own.String() {
		w.lease.tookOver = false
	}
	return parseMarker(text), err
}

func (w *ownerWatch) due(t Tenant, found marker) bool {
	switch {
	case found.names(t):
		addsSecret := found.secret == "" && t.Secret != ""
		return addsSecret || w.lease.tookOver || time.Since(found.renewed) > renewOwnerAfter
	case w.rival:
		return w.vacant > headStart
	default:
		return !found.live()
	}
}

// nextTerm returns a new term if Redis may have another store's values, or outdated ones.
func (w *ownerWatch) nextTerm(ctx context.Context, t Tenant, found marker) (string, error) {
	fresh := rand.Text()[:labelLen]
	switch {
	case w.lease.tookOver:
		return fresh, nil
	case found.names(t):
		return found.term, nil
	case found.store != "" || w.rival:
		return fresh, nil
	case w.decided || !t.Alone:
		return w.s.gate.term(), nil
	}
	used, err := w.s.hasKeys(ctx)
	if !used {
		return "", err
	}
	return fresh, nil
}

func (s *Store) hasKeys(ctx context.Context) (bool, error) {
	var found atomic.Bool
	err := s.each(ctx, func(ctx context.Context, n *driver.Client) error {
		info, err := n.Info(ctx, "keyspace").Result()
		if infoField(info, "db0") != "" {
			found.Store(true)
		}
		return err
	})
	return found.Load(), err
}
