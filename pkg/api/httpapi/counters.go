package httpapi

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
)

// Counter describes a custom counter. It can also hold settings for the built-in counters likes and saves.
type Counter struct {
	Name    string
	Counter likes.Counter
	// Group, if not empty, is the name of the counter's group. A user can set only one counter of a group on each item.
	Group string
	// Weight is this counter's factor in its score, which is a weighted sum of counts.
	Weight int
	// StartingTotals is a second counter that holds the totals imported from another system, or 0 if there is none.
	// Responses show the sum of both counters.
	StartingTotals likes.Counter
	// Score is the name of the counter's score, if that is not its group.
	Score string
}

// score returns the name of the score that the counter's weight adds to.
func (c Counter) score() string { return cmp.Or(c.Score, c.Group) }

// Audience says who may list an item's likers. A request with a service token and no user_id may always list them.
type Audience uint8

// The audiences.
const (
	ServiceOnly Audience = iota
	OwnerOnly
	Everyone
)

// counters are the configured counters of an API.
type counters []Counter

// name returns the name that a counter has in requests and responses.
func (cs counters) name(c likes.Counter) string {
	for i := range cs {
		if cs[i].Counter == c {
			return cs[i].Name
		}
	}
	return c.String()
}

func (cs counters) names() likes.CounterNames {
	names := likes.CounterNames{}
	for _, c := range cs {
		if c.Counter.IsConfigured() {
			names[c.Counter] = c.Name
		}
	}
	return names
}

// parse looks up a counter by name. It does not allocate if the name matches exactly.
func (cs counters) parse(name []byte) (likes.Counter, error) {
	for c := likes.Likes; c <= likes.Saves; c++ {
		if c.String() == string(name) {
			return c, nil
		}
	}
	for i := range cs {
		if cs[i].Name == string(name) {
			return cs[i].Counter, nil
		}
	}
	c, err := cs.names().Parse(clip(name))
	if i := slices.IndexFunc(cs, func(c Counter) bool { return c.Group != "" && c.Group == string(name) }); err != nil && i >= 0 {
		return 0, likes.Errorf(likes.ErrInvalid, "%q is a group, want one of its counters, such as %q", cs[i].Group, cs[i].Name)
	}
	return c, err
}

func (cs counters) parseSet(name []byte) (likes.Counter, error) {
	if c, _ := cs.parse(name); c.IsSet() {
		return c, nil
	}
	return cs.names().ParseSet(clip(name))
}

// parseView parses the counter name in a request to /v1/view or /v1/views. It accepts views and the configured tallies.
// It rejects shares, because they require a token and these routes do not.
func (cs counters) parseView(name []byte) (likes.Counter, error) {
	c, err := cs.parse(name)
	if err == nil && (!c.IsTally() || c == likes.Shares) {
		return 0, likes.Errorf(likes.ErrInvalid, "%v is not counted here, want views or a configured tally", cs.name(c))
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

func (cs counters) groups() writerules.Groups { return writerules.NewGroups(cs.groupNames()) }

func (cs counters) groupNames() map[likes.Counter]string {
	names := make(map[likes.Counter]string, len(cs))
	for _, c := range cs {
		names[c.Counter] = c.Group
	}
	return names
}

// audience returns who may list the users of a counter. Users expect their saves and votes to be secret, so those are
// closed unless Config.Likers opens them.
func (a *API) audience(counter likes.Counter) Audience {
	if audience, named := a.cfg.Likers[counter]; named {
		return audience
	}

	isVote := func(c Counter) bool { return c.Counter == counter && (c.Group != "" || c.Weight < 0) }
	if counter == likes.Saves || slices.ContainsFunc(a.cfg.Counters, isVote) {
		return ServiceOnly
	}
	return Everyone
}

// withOpenLikers returns those of the items whose likers the viewer may list.
func (a *API) withOpenLikers(ctx context.Context, counter likes.Counter, viewer likes.UserID, items []likes.Item) ([]likes.Item, error) {
	audience := a.audience(counter)
	if audience == Everyone || viewer == visibility.Backend {
		return items, nil
	}
	if audience != OwnerOnly || viewer <= 0 || a.cfg.Catalog == nil || len(items) == 0 {
		return nil, nil
	}

	facts := make([]visibility.Facts, len(items))
	if err := a.cfg.Catalog.Facts(ctx, viewer, items, facts); err != nil {
		return nil, err
	}
	var owned []likes.Item
	for i, item := range items {
		if facts[i].Owner == viewer {
			owned = append(owned, item)
		}
	}
	return owned, nil
}
