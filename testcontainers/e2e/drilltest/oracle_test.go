package drilltest_test

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

// oracle knows which responses are right, from the dataset and the clicks alone.
type oracle struct {
	*dataset

	tier   int
	clicks map[count][]*click
	// spools is true if a click that got 202 may be in an instance's spool.
	spools bool
	// served has the time at which an instance first showed an item, since Postgres last started.
	served map[cacheEntry]time.Time
}

type cacheEntry struct {
	instance string
	item     int64
}

func newOracle(tier int, data *dataset) *oracle {
	return &oracle{dataset: data, tier: tier, spools: tier == 2, clicks: map[count][]*click{}, served: map[cacheEntry]time.Time{}}
}

// staleness is the greatest age of a response that is not marked stale.
func (o *oracle) staleness() time.Duration {
	if o.tier == 1 {
		return 0
	}
	return 3 * time.Second
}

func (o *oracle) recordClick(c *click) { o.clicks[c.count] = append(o.clicks[c.count], c) }

func (o *oracle) recordFeed(f *feed) {
	for _, item := range f.items {
		entry := cacheEntry{f.instance, item}
		if f.shows(item) && o.served[entry].IsZero() {
			o.served[entry] = f.to
		}
	}
}

func (f *feed) shows(item int64) bool    { return f.Counts[itemKey(item)] != nil }
func (f *feed) knowsOwn(item int64) bool { return !slices.Contains(f.MineUnknown, itemKey(item)) }

// dueStatus is the status that a click gets from a healthy service.
func (o *oracle) dueStatus(c *click) int {
	switch {
	case o.has(c.edge):
		return http.StatusOK
	case !o.sees(c.user, c.item):
		return http.StatusNotFound
	case locked(c.item):
		return http.StatusForbidden
	default:
		return http.StatusOK
	}
}

// mustApply reports whether a click has to take effect in the end. A forbidden one may be accepted before it is checked.
func (o *oracle) mustApply(c *click) bool {
	return c.acknowledged() && o.dueStatus(c) == http.StatusOK
}

func (o *oracle) mayApply(c *click) bool {
	return o.mustApply(c) || c.uncertain() && o.dueStatus(c) == http.StatusOK
}

func (o *oracle) checkClick(c *click, found *findings) {
	allowed := []int{o.dueStatus(c), http.StatusAccepted, http.StatusServiceUnavailable}
	if !slices.Contains(allowed, c.status) {
		found.addClick("a click has a wrong status", c)
	}
	if c.Count != nil && !o.sees(c.user, c.item) {
		found.addClick("a hidden item is shown", c)
	}
}

func (o *oracle) checkFeed(f *feed, found *findings) {
	switch f.status {
	case http.StatusOK:
		for _, item := range f.items {
			o.checkItem(f, item, found)
		}
	case http.StatusServiceUnavailable:
	default:
		found.addFeed("a feed has a wrong status", f, f.items[0], "")
	}
}

func (o *oracle) checkItem(f *feed, item int64, found *findings) {
	key := itemKey(item)
	visible := o.sees(f.user, item)
	shownLocked := slices.Contains(f.Locked, key)
	mentioned := f.shows(item) || shownLocked || f.Mine[key] != nil || !f.knowsOwn(item)
	switch {
	case !visible && mentioned:
		found.addFeed("a hidden item is shown", f, item, "")
	case visible && f.Errors[key].Error == "not_found":
		found.addFeed("a visible item is not found", f, item, "")
	case !f.shows(item) && f.Errors[key].Error == "":
		found.addFeed("an item is missing without an error", f, item, "")
	case !f.shows(item):
	case shownLocked != locked(item):
		found.addFeed("a lock is wrong", f, item, "")
	case !f.knowsOwn(item) && !f.stale:
		found.addFeed("a degraded feed is not marked stale", f, item, "")
	default:
		for _, counter := range counters {
			o.checkCount(f, count{item, counter}, found)
			o.checkOwn(f, count{item, counter}, found)
		}
	}
}

// checkCount wants a count to have every click before as_of, and within the tier's staleness unless it is marked stale.
func (o *oracle) checkCount(f *feed, of count, found *findings) {
	horizon := f.AsOf
	promised := f.from.Add(-o.staleness())
	if !f.stale && promised.After(horizon) {
		horizon = promised
	}
	least := o.counts[of]
	most := least
	for _, c := range o.clicks[of] {
		step := 1
		if o.has(c.edge) {
			step = -1
		}
		switch {
		case !o.mayApply(c) || c.from.After(f.to):
		case c.status == http.StatusOK && c.to.Before(horizon):
			least += step
			most += step
		default:
			least += min(step, 0)
			most += max(step, 0)
		}
	}
	got, present := f.Counts[itemKey(of.item)][of.counter]
	if !present || got < least || got > most {
		found.addFeed("a count is wrong", f, of.item, fmt.Sprintf("want %d to %d %s as of %s", least, most, of.counter, found.when(f.AsOf)))
	}
}

// checkOwn wants the viewer's reaction to be right unless the feed calls it unknown.
func (o *oracle) checkOwn(f *feed, of count, found *findings) {
	if !f.knowsOwn(of.item) {
		return
	}
	want := o.has(edge{of, f.user})
	cause := "the import"
	for _, c := range o.clicks[of] {
		if c.user != f.user || !o.mayApply(c) || c.from.After(f.to) {
			continue
		}
		if !o.mustShow(c, f) {
			return
		}
		want = !want
		cause = found.describe(c)
	}
	if slices.Contains(f.Mine[itemKey(of.item)], of.counter) != want {
		found.addFeed("an own reaction is wrong", f, of.item, fmt.Sprintf("want %s to be %t after %s", of.counter, want, cause))
	}
}

// mustShow reports whether a feed has to know of its viewer's click.
func (o *oracle) mustShow(c *click, f *feed) bool {
	switch {
	case c.status != http.StatusOK && !c.versioned: // it is uncertain, or spooled with an unresolved text id
		return false
	case c.instance == f.instance:
		return c.to.Before(f.from)
	case c.status == http.StatusAccepted && o.spools: // it is in another instance's spool
		return false
	default:
		return c.to.Add(o.staleness()).Before(f.from)
	}
}
