package visibility

import (
	"context"
	"slices"

	"likectl/pkg/likes"
)

// Relation is a block or a follow that affects one user's access to an item.
type Relation struct {
	// At is the item's index in the request.
	At   int
	User likes.UserID
	// Blocked has the same meaning as in [Facts]. If it is false, the user follows the item's owner.
	Blocked bool
}

// Relations is a store that can list the blocks and follows that affect an item.
type Relations interface {
	// Relations returns at most limit relations for each item. It lists followers only for items
	// that are meant for followers.
	Relations(ctx context.Context, items []likes.Item, limit int) ([]Relation, error)
}

// maxRelations limits the relations read per item.
const maxRelations = 10_000

// Audience holds the data for deciding any viewer's access to one item, without further reads. For the zero Audience,
// Decide always returns false.
type Audience struct {
	complete, registered, stale bool

	facts              Facts
	blocked, followers map[likes.UserID]bool
}

// Decide returns the viewer's access to the item. It returns false if the data is incomplete. The caller
// must then use [Guard.Look].
func (a *Audience) Decide(viewer likes.UserID) (Decision, bool) {
	f := a.facts
	f.Blocked, f.Follows = a.blocked[viewer], a.followers[viewer]
	d := Decide(f, viewer, a.registered)
	d.Stale = a.stale
	return d, a.complete
}

// Personal reports whether two users may get different decisions.
func (a *Audience) Personal() bool {
	f := a.facts
	return !a.complete || len(a.blocked) > 0 || f.Known && (f.Level != Public || f.HideCounts)
}

// Audiences returns each item's audience. An audience is incomplete if an external authorizer is used, if the store
// fails, or if the item has too many blocks and followers.
func (g *Guard) Audiences(ctx context.Context, items []likes.Item) []Audience {
	if g == nil {
		return slices.Repeat([]Audience{{complete: true}}, len(items))
	}
	if is, _ := g.restricted(ctx); is != restricted { // after an error, this is the last known state
		return slices.Repeat([]Audience{{complete: true, stale: is == wasUnrestricted}}, len(items))
	}
	out := make([]Audience, len(items))
	for from := 0; from < len(items) && g.audiences != nil && !g.backingOff(); from += likes.MaxRead {
		if g.audiences(ctx, items[from:min(from+likes.MaxRead, len(items))], out[from:]) != nil {
			break
		}
	}
	return out
}

func (c Config) readAudiences(ctx context.Context, items []likes.Item, out []Audience) error {
	facts := make([]Facts, len(items))
	var relations []Relation
	err := c.Do(ctx, func(ctx context.Context) (err error) {
		if err := c.Source.Facts(ctx, Anonymous, items, facts); err != nil {
			return err
		}
		relations, err = c.Relations.Relations(ctx, items, maxRelations)
		return err
	})
	if err != nil {
		return err
	}
	listed := make([]int, len(items))
	for _, r := range relations {
		users := &out[r.At].followers
		if r.Blocked {
			users = &out[r.At].blocked
		}
		if *users == nil {
			*users = make(map[likes.UserID]bool)
		}
		(*users)[r.User] = true
		listed[r.At]++
	}
	for i, f := range facts {
		out[i].facts, out[i].registered, out[i].complete = f, c.Registered, listed[i] < maxRelations
	}
	return nil
}
