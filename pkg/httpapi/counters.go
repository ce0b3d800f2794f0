package httpapi

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/rules"
	"likectl/pkg/visibility"
)

// Counter is a configured counter, or the settings of likes or saves.
type Counter struct {
	Name    string
	Counter likes.Counter
	// Group names sets that exclude each other; it may be empty.
	Group string
	// Weight is what each user adds to the score of the group.
	Weight int
	// StartingTotals is a tally that is added to the count of this set, or 0.
	StartingTotals likes.Counter
}

// Audience says who may list the users of a counter. A service that acts for no user always may.
type Audience uint8

// The audiences.
const (
	Everyone Audience = iota
	OwnerOnly
	ServiceOnly
)

// counters are the configured counters of an API.
type counters []Counter

// parse reads the name of a counter. A store's counter that has left the configuration is refused.
func (cs counters) parse(parse func(string) (likes.Counter, error), name []byte) (likes.Counter, error) {
	c, err := parse(clip(name))
	if err == nil && c.IsConfigured() && !slices.ContainsFunc(cs, func(known Counter) bool { return known.Counter == c }) {
		return 0, likes.Errorf(likes.ErrInvalid, "counter %q is not configured on this server", name)
	}
	return c, err
}

// parseViewCounter reads a tally that needs no token.
func parseViewCounter(name string) (likes.Counter, error) {
	c, err := likes.ParseCounter(name)
	if err == nil && (!c.IsTally() || c == likes.Shares) {
		return 0, likes.Errorf(likes.ErrInvalid, "%v is not counted here, want views or a configured tally", c)
	}
	return c, err
}

// all returns the built-in and the configured counters.
func (cs counters) all() []likes.Counter {
	all := append(make([]likes.Counter, 0, 4+len(cs)), likes.Likes, likes.Saves, likes.Views, likes.Shares)
	for _, c := range cs {
		if c.Counter.IsConfigured() {
			all = append(all, c.Counter)
		}
	}
	return all
}

func (cs counters) sets() []likes.Counter { return slices.DeleteFunc(cs.all(), likes.Counter.IsTally) }

func (cs counters) groups() rules.Groups {
	names := make(map[likes.Counter]string, len(cs))
	for _, c := range cs {
		names[c.Counter] = c.Group
	}
	return rules.NewGroups(names)
}

// listsLikers reports whether a counter's setting lets the call list an item's likers.
func (c *call) listsLikers(ctx context.Context, counter likes.Counter, viewer likes.UserID, item likes.Item) (bool, error) {
	switch audience := c.api.cfg.Likers[counter]; {
	case audience == Everyone, viewer == visibility.Backend:
		return true, nil
	case audience == OwnerOnly && viewer > 0 && c.api.cfg.Catalog != nil:
		var facts [1]visibility.Facts
		err := c.api.cfg.Catalog.Facts(ctx, viewer, []likes.Item{item}, facts[:])
		return facts[0].Owner == viewer, err
	default:
		return false, nil
	}
}
