// Package inprocess runs tier 1 inside a Go program, with the calls of [likectl.Client] and a handler for the program's
// own mux. The data has the same format as a server's, so the likectl binary can take over at any time.
package inprocess

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"

	"likectl/pkg/api/httpapi"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likectl"
	"likectl/pkg/likectl/internal/backend"
)

// Database comes from [likectl/pkg/likectl/likepgx.Pool] or [likectl/pkg/likectl/likesqlite.Folder].
type Database backend.Opener

// Options configure a service. The zero value works for a new database. An option that is left out keeps the value
// that the database has recorded. An empty list or map that is not nil turns such a setting off.
type Options struct {
	// ItemTypes gives each type its stored number. The default is post 1, reel 2 and comment 3. Never renumber.
	ItemTypes map[string]int
	// IntegerIDs gives a new database integer ids instead of text ids.
	IntegerIDs bool
	// Counters are the counters besides likes, saves, views and shares, by name.
	Counters map[string]Counter
	// PrivateLikers names the counters whose users only [likectl.Client.AllLikers] lists. The users of OwnerLikers are
	// also shown to the item's owner, and those of PublicLikers to every signed-in user. By default, saves and votes are
	// private, and the others are public.
	PrivateLikers, OwnerLikers, PublicLikers []string
	// RefuseOwn names the counters that users cannot set on their own items, such as "likes".
	RefuseOwn []string
	// PublicOwners lets anyone ask for an owner's top list, which shows who owns its items.
	PublicOwners bool
	// Registered makes items exist only after [likectl.Client.SetItem].
	Registered bool
	// Changes and Top turn on the change feed and the top lists.
	Changes, Top bool
	// TrustedProxies are the networks whose X-Forwarded-For names a visitor's address, for rate limits. Nil stands for
	// all loopback and private addresses.
	TrustedProxies []netip.Prefix
	// Logger defaults to [slog.Default].
	Logger *slog.Logger
}

// Counter declares a reaction; see docs/data.md.
type Counter struct {
	// ID is 5 to 63. Never renumber.
	ID int
	// Kind is "set" (the default), which counts each user once, or "tally", which counts events.
	Kind string
	// A user has at most one counter of a Group on an item. Weight is the counter's factor in the group's score.
	Group  string
	Weight int
	// RenamedFrom is the counter's earlier name. AddsTo names the set whose imported totals this tally holds.
	RenamedFrom, AddsTo string
	// Score names a score that gets the Weight instead of the group. Its counters need not exclude each other.
	Score string
}

// Service is a running tier 1. It is safe for concurrent use.
type Service struct {
	*likectl.Client

	api     *httpapi.API
	log     *slog.Logger
	opened  lifecycle.Stack
	stopped atomic.Pointer[string] // the reason why requests are refused, if they are
	closing sync.Mutex

	settings  section // of the equivalent server
	warned    sync.Once
	serversMu sync.Mutex
	servers   map[*http.Server]chan struct{} // see shutdownOf
}

// Open starts a service, which runs until [Service.Close]. It returns [likectl.ErrInvalid] if the options contradict the
// database, or if the database belongs to a higher tier.
func Open(ctx context.Context, db Database, o Options) (*Service, error) {
	s := &Service{log: cmp.Or(o.Logger, slog.Default()), servers: map[*http.Server]chan struct{}{}}
	if err := s.open(ctx, db, o); err != nil {
		return nil, errors.Join(err, s.Close(context.WithoutCancel(ctx)))
	}
	return s, nil
}

func (s *Service) open(ctx context.Context, db Database, o Options) (err error) {
	s.closing.Lock()
	defer s.closing.Unlock()
	w := &wiring{Service: s, options: o, name: "in-process"}
	if w.Backend, err = db(ctx, &s.opened, s.log); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{w.join, w.loadRules, w.checkRules, w.startTier, w.startCaches, w.startFeed, w.startErasures, w.startAPI, w.recordRules} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	s.settings = w.serverSettings()
	s.Client, err = likectl.Dial(ctx, "http://in-process", likectl.Options{Secret: w.Secret, HTTP: &http.Client{Transport: loopback{s}}})
	return err
}

// Close finishes the queued writes and stops the service. Call it after your HTTP server has stopped, and before you
// close the pool. A program that ends without it loses nothing, because every acknowledged write is committed.
func (s *Service) Close(ctx context.Context) error { return s.stop(ctx, "the service is closed") }

func (s *Service) stop(ctx context.Context, why string) error {
	s.stopped.Store(&why)
	s.closing.Lock()
	defer s.closing.Unlock()
	return s.opened.Close(ctx, s.log)
}
