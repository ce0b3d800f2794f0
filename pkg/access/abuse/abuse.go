package abuse

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/fileio"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// ErrRefused means that the reputation list or the scorer rejected the attempt. The error does not
// reveal which of the two did.
var ErrRefused = errors.New("refused")

// LimitError is returned when a velocity limit is exhausted.
type LimitError struct {
	// Limit is the name of the limit, one of [Reasons].
	Limit string
	// RetryAfter is the time until the limit would allow the attempt.
	RetryAfter time.Duration
}

// Error names the limit.
func (e *LimitError) Error() string { return "the velocity limit " + e.Limit + " is used up" }

// Rejection reasons, used as metric labels.
const (
	reasonList        = "list"
	reasonUserOwner   = "user_owner"
	reasonItem        = "item"
	reasonIP          = "ip"
	reasonDevice      = "device"
	reasonScorer      = "scorer"
	reasonScorerError = "scorer_error"
)

// Reasons returns the values passed to [Hooks].Refused: "list", "scorer",
// "scorer_error", and the names of the velocity limits.
func Reasons() []string {
	return []string{reasonList, reasonUserOwner, reasonItem, reasonIP, reasonDevice, reasonScorer, reasonScorerError}
}

// Attempt is a request to like or save an item.
type Attempt struct {
	Edge likes.Edge
	// Addr is the client's IP address. Network is the key under which that address is
	// rate limited. Both are zero if the client is a backend that acts for its users.
	Addr    netip.Addr
	Network string
	// Device is zero if the client did not name one.
	Device Device
}

// OwnerFunc returns the owner of each item. The owner is 0 if the item has none or
// is hidden from the caller. Errors must be of the kinds defined in pkg/likes.
type OwnerFunc func(ctx context.Context, items []likes.Item) ([]likes.UserID, error)

// Config holds the abuse rules. Only Refresh and Log are required.
type Config struct {
	Velocity Velocity
	// List is the path of the reputation list. For a client with a "slow" entry in that list, the velocity limits are
	// divided by SlowFactor. Each reduced limit still allows at least one attempt per time window.
	List       string
	SlowFactor int
	Scorer     Scorer
	// Batch enables the checks for the entries of batch requests too. The scorer is never called for them.
	Batch bool
	// Refresh is the reload interval of the reputation list and of the scorer's token file.
	Refresh time.Duration
	// Types provides the item type names that are sent to the scorer.
	Types likes.ItemTypes
	// IDs says whether the user ids in the reputation list are text, and how they are normalized.
	IDs ids.Text

	Hooks Hooks
	Log   *slog.Logger
}

// Hooks are optional callbacks for metrics.
type Hooks struct {
	// Refused is called with one of [Reasons] for each rejected attempt.
	Refused func(reason string)
	// Scored is called with one of [Results] for each scorer request.
	Scored func(result string)
	// Read is called after each reload of the "list" or "token" file, possibly
	// concurrently.
	Read func(file string, err error)
}

// Empty reports whether no rule is configured, so that no guard is needed.
func (c Config) Empty() bool {
	return c.List == "" && c.Scorer.URL == "" && c.Velocity.empty()
}

// Guard allows or rejects attempts. It is safe for concurrent use.
type Guard struct {
	cfg    Config
	scorer *scorer // may be nil
	list   atomic.Pointer[list]
	file   *fileio.Reloader // the reputation list; may be nil

	mu      sync.Mutex // makes checking the limits and counting the attempt one atomic step
	buckets buckets
}

// Open returns a guard that reloads its files until Close is called. If a setting
// or a line of a file is invalid, Open returns an ErrInvalid that identifies it.
func Open(ctx context.Context, cfg Config) (*Guard, error) {
	if cfg.Refresh <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "files are read every %v, want more than 0", cfg.Refresh)
	}
	if cfg.SlowFactor < 2 && cfg.List != "" {
		return nil, likes.Errorf(likes.ErrInvalid, "slow factor %d, want at least 2", cfg.SlowFactor)
	}
	g := &Guard{cfg: cfg}
	var err error
	if g.buckets, err = newBuckets(cfg.Velocity, max(cfg.SlowFactor, 1)); err != nil {
		return nil, err
	}
	if cfg.Scorer.URL != "" {
		if g.scorer, err = openScorer(ctx, &g.cfg); err != nil {
			return nil, err
		}
	}
	if cfg.List == "" {
		g.list.Store(&list{})
		return g, nil
	}
	g.file, err = fileio.Reload(ctx, fileio.ReloadConfig{
		Name: "list file", Path: cfg.List, MaxBytes: maxList, Every: cfg.Refresh, Use: g.useList, Read: cfg.read("list"), Log: cfg.Log,
	})
	if err != nil {
		return nil, errors.Join(err, g.Close(ctx))
	}
	return g, nil
}

// read returns the function to call after each reload of the file, or nil if Hooks.Read is not set.
func (c *Config) read(file string) func(error) {
	if c.Hooks.Read == nil {
		return nil
	}
	return func(err error) { c.Hooks.Read(file, err) }
}

// useList replaces the active list.
func (g *Guard) useList(doc []byte) error {
	l, err := parseList(doc, g.cfg.IDs)
	if err != nil {
		return err
	}
	if g.list.Swap(l) != nil {
		g.cfg.Log.Info("the reputation list changed", "entries", l.size())
	}
	return nil
}

// Close stops reloading files and closes the connections to the scorer.
func (g *Guard) Close(context.Context) error {
	g.file.Close()
	if g.scorer != nil {
		g.scorer.service.Close()
	}
	return nil
}

// Batch reports whether the entries of batch requests should be checked.
func (g *Guard) Batch() bool { return g.cfg.Batch }

// Check returns nil if the attempt is allowed, and ErrRefused or a *LimitError if it is
// rejected. It returns likes.ErrUnavailable if the scorer is down and FailClosed is
// set. The owners function may be nil. If that function fails, Check returns its error.
func (g *Guard) Check(ctx context.Context, a Attempt, owners OwnerFunc) error {
	known := g.list.Load()
	reputation := known.of(known.listed(ctx, a))
	if reputation == denied {
		return g.refuse(reasonList, ErrRefused)
	}
	var owner likes.UserID
	if owners != nil && g.buckets.userOwner != nil {
		of, err := lookUpOwners(ctx, []likes.Item{a.Edge.Item}, owners)
		if err != nil {
			return err
		}
		owner = of[0]
	}
	keys := g.buckets.keys(ctx, a, owner, reputation == slowed)
	if g.scorer != nil {
		// Check the limits first, to avoid a needless call to the scorer. The attempt counts against the limits only
		// after the scorer has allowed it.
		if err := g.checkLimits(ctx, keys); err != nil {
			return err
		}
		if err := g.score(ctx, a); err != nil {
			return err
		}
	}
	return g.take(ctx, keys)
}

// CheckBatch checks each attempt in order. It skips the scorer, because batches come from the application's backend,
// which can score the attempts itself.
func (g *Guard) CheckBatch(ctx context.Context, as []Attempt, owners OwnerFunc) []error {
	errs, of := make([]error, len(as)), make([]likes.UserID, len(as))
	var err error
	if owners != nil && g.buckets.userOwner != nil && len(as) > 0 {
		items := make([]likes.Item, len(as))
		for i, a := range as {
			items[i] = a.Edge.Item
		}
		of, err = lookUpOwners(ctx, items, owners)
	}
	known := g.list.Load()
	for i, a := range as {
		switch reputation := known.of(known.listed(ctx, a)); {
		case reputation == denied:
			errs[i] = g.refuse(reasonList, ErrRefused)
		case err != nil:
			errs[i] = err
		default:
			errs[i] = g.take(ctx, g.buckets.keys(ctx, a, of[i], reputation == slowed))
		}
	}
	return errs
}

func lookUpOwners(ctx context.Context, items []likes.Item, owners OwnerFunc) ([]likes.UserID, error) {
	of, err := owners(ctx, items)
	if err != nil {
		return nil, fmt.Errorf("owners for the limit %s: %w", reasonUserOwner, err)
	}
	if len(of) != len(items) {
		return nil, fmt.Errorf("owners for the limit %s: %d of %d items", reasonUserOwner, len(of), len(items))
	}
	return of, nil
}

// checkLimits returns a LimitError if any limit is exhausted. It does not count the attempt against the limits.
func (g *Guard) checkLimits(ctx context.Context, keys []key) error {
	var refused LimitError
	for _, k := range keys {
		if k.isRepeat(ctx) {
			continue
		}
		for limiter := range k.limiters() {
			d, err := limiter.Look(ctx, k.text)
			if err != nil {
				return fmt.Errorf("limit %s: %w", k.name, err)
			}
			if !d.Allowed && d.RetryAfter > refused.RetryAfter {
				refused = LimitError{k.name, d.RetryAfter}
			}
		}
	}

	if refused.Limit != "" {
		return g.refuse(refused.Limit, &refused)
	}
	return nil
}

// take counts one attempt against the limit of every key. If any limit is exhausted, take changes
// nothing and returns a LimitError.
func (g *Guard) take(ctx context.Context, keys []key) error {
	if len(keys) == 0 {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.checkLimits(ctx, keys); err != nil {
		return err
	}
	for _, k := range keys {
		if err := k.charge(ctx); err != nil {
			return fmt.Errorf("limit %s: %w", k.name, err)
		}
	}
	return nil
}

func (g *Guard) refuse(reason string, err error) error {
	if g.cfg.Hooks.Refused != nil {
		g.cfg.Hooks.Refused(reason)
	}
	return err
}
