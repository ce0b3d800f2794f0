package tier5

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"likectl/pkg/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
	"likectl/pkg/visibility"
)

// erasePatience is how long a caller waits for other regions before it is told to come back.
const erasePatience = time.Minute

// HomeStore is the home region's databases. It holds back the last step of an erasure, which
// forgets the user's id, until all other regions have finished theirs.
type HomeStore struct {
	clusters.DB
	peers []*Peer

	mu    sync.Mutex
	since map[likes.UserID]time.Time
}

// AtHome returns the home region's databases.
func AtHome(db clusters.DB, peers []*Peer) *HomeStore {
	return &HomeStore{DB: db, peers: peers, since: map[likes.UserID]time.Time{}}
}

// StepErase implements [store.People]. While it waits, Waits is the number of regions.
func (h *HomeStore) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	at, _, err := h.Erasure(ctx, user)
	if err != nil {
		return store.Erasure{}, err
	}
	var pending []string
	if !at.Begun.IsZero() && at.Finished.IsZero() {
		pending = pendingIn(ctx, h.peers, user)
	}
	switch waited := h.waited(user, len(pending) > 0); {
	case len(pending) == 0:
		return h.DB.StepErase(ctx, user, limit)
	case waited > erasePatience:
		return store.Erasure{}, likes.Errorf(likes.ErrUnavailable, "the user's likes are gone in this region, but there is no receipt until all regions have finished: %s; "+
			"the servers continue by themselves; repeat the command later for the receipt", strings.Join(pending, "; "))
	default:
		at.Waits = int64(len(pending))
		return at, nil
	}
}

// pendingIn describes the regions that are not known to have finished an erasure.
func pendingIn(ctx context.Context, peers []*Peer, user likes.UserID) (pending []string) {
	for _, p := range peers {
		var there store.Erasure
		err := p.ask(ctx, func(ctx context.Context, s *Stores) (err error) {
			there, _, err = s.Databases[0].Erasure(ctx, user) // the first database finishes last
			return err
		})
		if err != nil {
			pending = append(pending, fmt.Sprintf("%s is out of reach (%v)", p.Name, err))
		} else if there.Finished.IsZero() {
			pending = append(pending, p.Name+" has not finished")
		}
	}
	return pending
}

func (h *HomeStore) waited(user likes.UserID, waits bool) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !waits {
		delete(h.since, user)
		return 0
	}
	if h.since[user].IsZero() {
		h.since[user] = time.Now()
	}
	return time.Since(h.since[user])
}

// HomeErasures is the erasures in the home region. It reports one as finished only if every region
// confirms it, so that neither a receipt nor a check overlooks a region that missed it.
type HomeErasures struct {
	erase.Store
	Peers []*Peer
}

// Erasure implements [erase.Store].
func (h HomeErasures) Erasure(ctx context.Context, user likes.UserID) (store.Erasure, bool, error) {
	at, begun, err := h.Store.Erasure(ctx, user)
	return h.confirmed(ctx, user, at), begun, err
}

// StepErase implements [erase.Store].
func (h HomeErasures) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	at, err := h.Store.StepErase(ctx, user, limit)
	return h.confirmed(ctx, user, at), err
}

func (h HomeErasures) confirmed(ctx context.Context, user likes.UserID, at store.Erasure) store.Erasure {
	if !at.Finished.IsZero() {
		if at.Waits = int64(len(pendingIn(ctx, h.Peers, user))); at.Waits > 0 {
			at.Finished = time.Time{}
		}
	}
	return at
}

func notHome(what, home string) error {
	return likes.Errorf(likes.ErrInvalid, "%s in the home region, %s, and reach this one from there; nothing was changed", what, home)
}

// CatalogCopy is the catalog outside the home region, where it is read-only.
type CatalogCopy struct {
	store.Catalog
	Home string
}

// PutItem implements [store.Catalog].
func (c CatalogCopy) PutItem(context.Context, store.ItemChange) (visibility.Item, bool, error) {
	return visibility.Item{}, false, notHome("items are changed", c.Home)
}

// PutBlock implements [store.Catalog].
func (c CatalogCopy) PutBlock(context.Context, store.Block, bool) (bool, error) {
	return false, notHome("blocks are changed", c.Home)
}

// PutFollow implements [store.Catalog].
func (c CatalogCopy) PutFollow(context.Context, store.Follow, bool) (bool, error) {
	return false, notHome("follows are changed", c.Home)
}

// ErasuresCopy is the erasures outside the home region, where none is begun.
type ErasuresCopy struct {
	erase.Store
	Home string
}

// BeginErase implements [erase.Store].
func (e ErasuresCopy) BeginErase(context.Context, []likes.UserID, likes.UserID) error {
	return notHome("erasures and merges begin", e.Home)
}
