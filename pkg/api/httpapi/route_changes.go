package httpapi

import (
	"context"
	"encoding/json"
	"regexp"
	"strconv"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Activity holds the functions behind /v1/changes, /v1/top, /v1/history and /v1/followed_likers. A route is disabled
// if its function is nil.
type Activity struct {
	Changes  func(ctx context.Context, cursor string, limit int) (changes.Page, error)
	Top      func(context.Context, toplists.Query) (toplists.List, error)
	Followed func(context.Context, likes.Counter, likes.UserID, []likes.Item) (found []likes.Member, partial bool, err error)
	// Draining reports whether long polls have to end. It may be nil.
	Draining func() bool
	// FilteredChanges serves the requests to /v1/changes that name counters or causes.
	FilteredChanges func(ctx context.Context, cursor string, limit int, only *changes.Filter) (changes.Page, error)
	History         func(ctx context.Context, key store.Key, days int) ([]toplists.DayCount, error)
	// Topic lets /v1/items show a topic that the request did not set. It may be nil.
	Topic func(context.Context, likes.Item) (string, error)
}

var waitPattern = regexp.MustCompile(`^([1-5]?[0-9]|60)s?$`)

func disabled(key string) error {
	return &problemError{kind: errRoute, detail: "this route is off; set " + key + ": true in the server's configuration"}
}

// changes answers GET /v1/changes.
func (a *API) changes(ctx context.Context, c *call) error {
	q, err := c.query("cursor", "limit", "wait", "counter", "cause")
	if err != nil {
		return err
	}
	from, limit, err := q.page()
	if err != nil {
		return err
	}
	seconds := 0
	if text, given := q.get("wait"); given {
		match := waitPattern.FindStringSubmatch(text)
		if match == nil {
			return likes.Errorf(likes.ErrInvalid, "wait: want 0 to 60 seconds, such as 4 or 4s")
		}
		seconds, _ = strconv.Atoi(match[1])
	}
	read, err := a.changesReader(ctx, &q, limit)
	if err != nil {
		return err
	}

	// Keep the wait below the request timeout. Proxies and graceful shutdown assume that no request takes longer.
	began := time.Now()
	wait := min(time.Duration(seconds)*time.Second, a.cfg.Limits.RequestTimeout*4/5)
	page, err := read(string(from))
	for err == nil && len(page.Changes) == 0 && !page.More && time.Since(began) < wait && a.idle(ctx) {
		c.waited = time.Since(began)
		page, err = read(page.NextCursor)
	}
	if err != nil {
		return err
	}

	c.out, err = json.Marshal(page)
	return err
}

// changesReader returns the function that reads a page of the changes that a request selects.
func (a *API) changesReader(ctx context.Context, q *query, limit int) (func(cursor string) (changes.Page, error), error) {
	names, byCounter := q.get("counter")
	causes, byCause := q.get("cause")
	switch {
	case byCounter && names == "", byCause && causes == "":
		return nil, likes.Errorf(likes.ErrInvalid, "counter or cause: is empty; leave it out to get all changes")
	case !byCounter && !byCause && a.cfg.Changes != nil:
		return func(cursor string) (changes.Page, error) { return a.cfg.Changes(ctx, cursor, limit) }, nil
	case a.cfg.FilteredChanges == nil:
		return nil, disabled("changes.enabled")
	}
	only, err := changes.Selection{Counters: names, Causes: causes}.Parse(q.configured.names(), q.configured.groupNames())
	return func(cursor string) (changes.Page, error) { return a.cfg.FilteredChanges(ctx, cursor, limit, only) }, err
}

// idle pauses a long poll, and reports whether to poll again. A long poll counts as a request in flight, so it can
// delay queued requests or a migration. idle returns false as soon as either is waiting, or the context ends.
func (a *API) idle(ctx context.Context) bool {
	for range 10 {
		draining := a.cfg.Draining != nil && a.cfg.Draining()
		if draining || a.reads.Waiting() > 0 {
			return false
		}
		if err := retry.Sleep(ctx, 10*time.Millisecond); err != nil {
			return false
		}
	}
	return true
}
