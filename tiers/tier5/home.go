package tier5

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/multidb"
)

// eraseTimeout is how long an erasure waits for other regions before StepErase returns an error.
const eraseTimeout = time.Minute

// HomeStore wraps a region's databases. In the home region, it delays the last step of an erasure until all other
// regions have finished erasing the user. That last step deletes the user's id.
type HomeStore struct {
	multidb.DB
	peers func() []*Peer
	waits waits
}

// Databases returns this region's databases. While this is the home region, an erasure in these databases waits for the
// other regions to finish.
func (r *Regions) Databases() *HomeStore {
	return &HomeStore{DB: r.own.All, peers: func() []*Peer {
		if v := r.View(); v.HomePeer == nil {
			return v.Peers
		}
		return nil
	}}
}

// StepErase implements [store.Users]. While other regions have not finished, the result's Waits field is the number of
// those regions.
func (h *HomeStore) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	at, _, err := h.Erasure(ctx, user)
	if err == nil && !at.Begun.IsZero() && at.Finished.IsZero() {
		at.Waits, err = h.waits.count(user, pendingIn(ctx, h.peers(), user))
	}
	if err != nil || at.Waits > 0 {
		return at, err
	}
	return h.DB.StepErase(ctx, user, limit)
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

// waits stores the time at which each erasure began to wait for other regions.
type waits struct{ since sync.Map }

// count returns the number of pending regions, or an error once eraseTimeout has passed.
func (w *waits) count(user likes.UserID, pending []string) (int64, error) {
	if len(pending) == 0 {
		w.since.Delete(user)
		return 0, nil
	}
	stored, _ := w.since.LoadOrStore(user, time.Now())
	if since, _ := stored.(time.Time); time.Since(since) > eraseTimeout {
		return 0, likes.Errorf(likes.ErrUnavailable, "the user's likes are gone in this region, but there is no receipt until all regions have finished: %s; "+
			"the servers continue by themselves; repeat the command later for the receipt; if a region is lost for good, run `likectl regions leave`", strings.Join(pending, "; "))
	}
	return int64(len(pending)), nil
}

// Erasures returns a store that begins erasures in the home region. The store reports an erasure as finished only once
// every region has confirmed it. An erasure receipt or a status check therefore covers all regions.
func (r *Regions) Erasures(own store.Eraser) store.Eraser { return &erasures{Eraser: own, regions: r} }

type erasures struct {
	store.Eraser
	regions *Regions
	waits   waits
}

func (e *erasures) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if err := e.regions.RequireHome("users are merged"); err != nil && into != 0 {
		return err
	}
	return e.regions.atHome(ctx, func(ctx context.Context, home *Stores) error {
		if home != e.regions.own && into == 0 {
			if err := home.All.BeginErase(ctx, users, 0); err != nil {
				return err
			}
		}
		return e.Eraser.BeginErase(ctx, users, into)
	})
}

func (e *erasures) Erasure(ctx context.Context, user likes.UserID) (store.Erasure, bool, error) {
	at, begun, err := e.Eraser.Erasure(ctx, user)
	e.confirm(ctx, user, &at)
	return at, begun, err
}

func (e *erasures) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	at, err := e.Eraser.StepErase(ctx, user, limit)
	if err == nil {
		_, err = e.waits.count(user, e.confirm(ctx, user, &at))
	}
	return at, err
}

// confirm asks the other regions about an erasure that has finished locally. If any region has not finished, confirm
// marks the erasure as unfinished and returns a description of each such region.
func (e *erasures) confirm(ctx context.Context, user likes.UserID, at *store.Erasure) (pending []string) {
	if !at.Finished.IsZero() {
		pending = pendingIn(ctx, e.regions.Peers(), user)
	}
	if len(pending) > 0 {
		at.Finished, at.Waits = time.Time{}, int64(len(pending))
	}
	return pending
}

// RequireHome returns an error unless this is the home region. The error message starts with action, such as "items are merged".
func (r *Regions) RequireHome(action string) error {
	if r.IsHome() {
		return nil
	}
	return notHome(action, r.View().Home)
}

func notHome(action, home string) error {
	return likes.Errorf(likes.ErrInvalid, "%s in the home region, %s; nothing was changed", action, home)
}
