package likectl

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"likectl/pkg/client"
)

const (
	// maxSent is how many version tokens the API takes in one request.
	maxSent = 16
	// maxKept and keepFor limit the tokens that a client keeps. A count without a token is at most 3 s old.
	maxKept = 10_000
	keepFor = 10 * time.Second
	// maxSharedReads limits the reads with other users' tokens in each period of keepFor. A token can cost the server a
	// database read, so every visitor of a viral item would otherwise bypass the caches.
	maxSharedReads = 1000
	// maxVersionedRead limits a read with tokens, to leave time for one without.
	maxVersionedRead = 5 * time.Second
)

// versions holds the version tokens of a client's recent likes and unlikes. The zero value is ready for use.
type versions struct {
	mu sync.Mutex
	// all and each list of byWriter have the oldest token first.
	all      []*version
	byWriter map[writer][]*version
	added    int64

	sharedReads int
	sharedSince time.Time
}

// writer selects one user's writes to an item. The user "" stands for all users, and the zero item for all items.
type writer struct {
	user string
	item Item
}

type version struct {
	lists  []writer // its keys in byWriter
	token  string
	number int64 // in the order of arrival
	at     time.Time
}

// add keeps the tokens of a user's write.
func (vs *versions) add(user string, item Item, tokens []string) {
	vs.keep(tokens, writer{user, item}, writer{user: user}, writer{item: item})
}

// addAccepted keeps the tokens of a 202 for its user alone. Other viewers' reads would wait in vain while the outage lasts.
func (vs *versions) addAccepted(user string, item Item, tokens []string) {
	vs.keep(tokens, writer{user, item}, writer{user: user})
}

func (vs *versions) keep(tokens []string, lists ...writer) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.byWriter == nil {
		vs.byWriter = map[writer][]*version{}
	}
	now := time.Now()
	for _, token := range tokens {
		vs.added++
		v := &version{lists, token, vs.added, now}
		vs.all = append(vs.all, v)
		for _, key := range lists {
			vs.byWriter[key] = append(vs.byWriter[key], v)
		}
	}
	vs.forgetOld(now)
}

func (vs *versions) forgetOld(now time.Time) {
	for len(vs.all) > 0 {
		oldest := vs.all[0]
		if len(vs.all) <= maxKept && now.Sub(oldest.at) < keepFor {
			return
		}
		vs.all = vs.all[1:]
		for _, key := range oldest.lists {
			vs.byWriter[key] = vs.byWriter[key][1:]
			if len(vs.byWriter[key]) == 0 {
				delete(vs.byWriter, key)
			}
		}
	}
}

// forRead returns the tokens for a read of some items: the viewer's own first, and then the newest of other users.
func (vs *versions) forRead(viewer string, items ...Item) []string {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	now := time.Now()
	vs.forgetOld(now)
	if now.Sub(vs.sharedSince) >= keepFor {
		vs.sharedSince = now
		vs.sharedReads = 0
	}
	var tokens []string
	if viewer != "" {
		tokens = vs.appendNewest(tokens, viewer, items)
	}
	own := len(tokens)
	if vs.sharedReads < maxSharedReads {
		tokens = vs.appendNewest(tokens, "", items)
	}
	if len(tokens) > own {
		vs.sharedReads++
	}
	return tokens
}

// forUser returns the tokens of a user's newest writes to any item.
func (vs *versions) forUser(user string) []string {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	vs.forgetOld(time.Now())
	return vs.appendNewest(nil, user, []Item{{}})
}

// appendNewest fills tokens up to maxSent with the newest of a user's writes to the items.
func (vs *versions) appendNewest(tokens []string, user string, items []Item) []string {
	var found []*version
	for _, item := range items {
		list := vs.byWriter[writer{user, item}]
		found = append(found, list[max(0, len(list)-maxSent):]...)
	}
	slices.SortFunc(found, func(a, b *version) int { return cmp.Compare(b.number, a.number) })
	for _, v := range found {
		if len(tokens) < maxSent && !slices.Contains(tokens, v.token) {
			tokens = append(tokens, v.token)
		}
	}
	return tokens
}

// readIncluding calls read with a client that sends the tokens. If they may have made it fail, it calls read again
// without them. included reports whether the result is that of the read with tokens.
func readIncluding(
	ctx context.Context, via *client.Client, tokens []string, read func(context.Context, *client.Client) error,
) (included bool, err error) {
	if len(tokens) == 0 {
		return false, read(ctx, via)
	}
	timeout := maxVersionedRead
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = read(limited, via.Including(tokens))
	if err == nil || isFinal(err) {
		return true, err
	}
	return false, read(ctx, via)
}

// isFinal reports whether a request was refused for a reason that tokens cannot cause. They cause a 400 once the
// server's secret has changed.
func isFinal(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Status > http.StatusBadRequest && e.Status <= http.StatusTooManyRequests
}
