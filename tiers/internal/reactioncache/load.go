package reactioncache

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
)

// Editor is a [store.SetCache] that can keep a set across its user's writes, and handles several users in one round trip.
type Editor interface {
	store.SetCache
	// TakeSets is like LeaseSet, and returns the entries that the lease has replaced.
	TakeSets(ctx context.Context, users []likes.UserID, lease store.LeaseID, out []store.CachedSet)
	PutSets(ctx context.Context, users []likes.UserID, lease store.LeaseID, data []string, out []error)
	// NoteInSets appends to each entry's data, or else removes the entry or lease.
	NoteInSets(ctx context.Context, users []likes.UserID, notes []string, out []error)
}

// evicting makes an Editor of any cache.
type evicting struct{ store.SetCache }

func (c evicting) TakeSets(ctx context.Context, users []likes.UserID, lease store.LeaseID, out []store.CachedSet) {
	for i, user := range users {
		out[i].Err = c.LeaseSet(ctx, user, lease)
	}
}

func (c evicting) PutSets(ctx context.Context, users []likes.UserID, lease store.LeaseID, data []string, out []error) {
	for i, user := range users {
		out[i] = c.PutSet(ctx, user, lease, data[i])
	}
}

func (c evicting) NoteInSets(ctx context.Context, users []likes.UserID, _ []string, out []error) {
	c.DropSets(ctx, users, out)
}

type wanted struct {
	user       likes.UserID
	generation Generation
	partial    *Partial // nil for a whole set
}

func newLease() (lease store.LeaseID) {
	_, _ = rand.Read(lease[:]) // never fails
	return lease
}

func (c *Cache) loadIfFree(ctx context.Context, wants []wanted, out []Set) error {
	select {
	case c.loading <- struct{}{}:
		defer func() { <-c.loading }()
		return c.load(ctx, wants, out)
	default:
		return fallback.ErrBusy
	}
}

// load takes leases on the users' sets, brings the sets up to date or reads them whole, and stores them.
func (c *Cache) load(ctx context.Context, wants []wanted, out []Set) error {
	lease := newLease()
	users := make([]likes.UserID, len(wants))
	for i, w := range wants {
		users[i] = w.user
	}
	taken := make([]store.CachedSet, len(wants))
	c.shared.TakeSets(ctx, users, lease, taken)

	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	began := time.Now()

	// Reuse or update the sets that the lease has replaced. Read the others whole, with one call for each source.
	unread := map[*Partial][]int{}
	var updates sync.WaitGroup
	for i, w := range wants {
		switch old := parse(taken[i].Data); {
		case taken[i].Err != nil:
		case old.isOf(w.generation) && old.IsLong() && old.serves(nil): // another request has just stored it
			out[i] = old
		case old.isOf(w.generation) && old.updatable():
			updates.Go(func() { out[i] = c.updated(ctx, w, old) })
		default:
			unread[w.partial] = append(unread[w.partial], i)
		}
	}
	for partial, at := range unread {
		read := c.source.Whole
		if partial != nil {
			read = partial.Read
		}
		for n, found := range read(ctx, localcache.Pick(users, at), maxEdges) {
			out[at[n]] = c.setOf(ctx, wants[at[n]], found)
		}
	}
	updates.Wait()

	// Store the sets. After a slow failure, do not try that user again soon.
	slow := time.Since(began) >= slowFailure
	var loaded []likes.UserID
	var data []string
	for i, set := range out {
		if set != "" {
			loaded = append(loaded, users[i])
			data = append(data, string(set))
		} else if slow && !c.backoff.skips(users[i]) {
			c.backoff.postpone(users[i], retryAfter)
		}
	}
	c.shared.PutSets(ctx, loaded, lease, data, make([]error, len(loaded))) // on failure, the next Get tries again
	return nil
}

// setOf returns the set of the edges that were read, or "" if there is none to cache.
func (c *Cache) setOf(ctx context.Context, w wanted, found Edges) Set {
	switch {
	case len(found.All) >= maxEdges:
		c.backoff.postpone(w.user, maxAge)
	case found.Err == nil && found.Long:
		return newMarker(w.generation)
	case found.Err == nil:
		return encode(w.generation, "", found.All)
	case errors.Is(found.Err, likes.ErrErased): // the lease's key names the user
		_, _ = c.Drop(ctx, []likes.UserID{w.user}) // on failure, the lease expires
	}
	return ""
}

// updated returns the set with its noted edges read again, or "" if that fails.
func (c *Cache) updated(ctx context.Context, w wanted, old Set) Set {
	written := old.written(w.user)
	registers := make([]likes.Register, len(written))
	if len(written) > 0 && c.source.Some(ctx, written, registers) != nil {
		return ""
	}

	edges := make([]store.SlotEdge, len(written))
	for i, e := range written {
		edges[i] = store.SlotEdge{Edge: e, Register: registers[i]}
	}
	return encode(w.generation, old, edges)
}
