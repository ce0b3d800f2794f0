package httpapi

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/likes"
)

// Counter is a configured counter.
type Counter struct {
	Name    string
	Counter likes.Counter
	// Group names sets that exclude each other; it may be empty.
	Group string
}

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
		all = append(all, c.Counter)
	}
	return all
}

func (cs counters) sets() []likes.Counter { return slices.DeleteFunc(cs.all(), likes.Counter.IsTally) }

// rivals returns the other counters of each counter's group.
func (cs counters) rivals() map[likes.Counter][]likes.Counter {
	rivals := map[likes.Counter][]likes.Counter{}
	for _, c := range cs {
		for _, other := range cs {
			if c.Group != "" && other.Group == c.Group && other != c {
				rivals[c.Counter] = append(rivals[c.Counter], other.Counter)
			}
		}
	}
	return rivals
}

// applyExclusive follows each Set with a Clear of the other counters of its group. In that order,
// concurrent requests can leave a user with none of them, but never with two.
func (a *API) applyExclusive(ctx context.Context, ms []likes.Mutation) []likes.Result {
	if len(a.rivals) == 0 {
		return a.cfg.Service.Apply(ctx, ms)
	}
	var all []likes.Mutation
	first := make([]int, len(ms)+1)
	for i, m := range ms {
		all = append(all, m)
		for _, rival := range a.rivals[m.Edge.Counter] {
			if m.Op == likes.Set {
				all = append(all, likes.Mutation{Op: likes.Clear, Edge: likes.Edge{Counter: rival, Item: m.Edge.Item, User: m.Edge.User}, After: m.After})
			}
		}
		first[i+1] = len(all)
	}
	var answers []likes.Result
	for part := range slices.Chunk(all, likes.MaxApply) {
		answers = append(answers, a.cfg.Service.Apply(ctx, part)...)
	}
	results := make([]likes.Result, len(ms))
	for i := range ms {
		results[i] = answers[first[i]]
		for _, r := range answers[first[i]+1 : first[i+1]] {
			if own := answers[first[i]].Err; (r.Err == nil) != (own == nil) {
				results[i] = likes.Result{Err: likes.Errorf(likes.ErrUncertain, "only part of a reaction was applied: %w", errors.Join(own, r.Err))}
			}
		}
	}
	return results
}
