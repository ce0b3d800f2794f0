package tier3

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
)

// Omit selects the protocol rules to disable.
type Omit struct {
	Redo, Unite, Lease, Applied, Alone bool // of an aggregator
	Latest, Wait, After                bool // of an instance
	Demand                             bool // a single item is enough for a user's set
	WindowTime, FewEvents              bool // of an aggregator
	Skip, SkipLimit, Backlog, NoGuess  bool // of an instance
	ReadPause, FetchLimit              bool // of an instance
}

// MaxSkipLag replaces the five minutes in simulations, which are shorter.
const MaxSkipLag = 6 * time.Second

const MaxFetchesInLag = maxFetchesInLag

// omitted has the Omit of each Service that lacks a rule.
var omitted sync.Map

// StartWithout is Start with rules taken away.
func StartWithout(b Backends, own Own, contract likes.Contract, cfg Config, o Omit) (*Service, error) {
	std := standard()
	if o.Demand {
		std.setItems = 1
	}
	if o.Skip {
		std.skipAfter = time.Hour
	}
	if o.ReadPause {
		std.maxReadPause = 0
	}
	if o.FetchLimit {
		std.fetchesInLag = 1 << 20
	}
	if !o.SkipLimit {
		std.maxSkipLag = MaxSkipLag
	}
	s, err := start(b, own, contract, cfg, Hooks{}, std, omit{lagIsStrain: o.Backlog, lenientInLag: o.NoGuess})
	if o.Latest || o.Wait || o.After { // an entry keeps its service in memory
		omitted.Store(s, o)
	}
	return s, err
}

// The stages of Apply are changed for the services in omitted.
func init() {
	for i, stage := range stages {
		is := func(other any) bool { return reflect.ValueOf(stage).Pointer() == reflect.ValueOf(other).Pointer() }
		makeDurable, commitWait := is((*Service).makeDurable), is((*Service).commitWait)
		stages[i] = func(s *Service, ctx context.Context, c *call, out []likes.Result) {
			found, _ := omitted.Load(s)
			switch o, _ := found.(Omit); {
			case o.Wait && commitWait:
				return
			case o.After && makeDurable:
				s.cacheRecents(ctx, c, out)
			case o.Latest && makeDurable:
				for n := range c.ops {
					if op := &c.ops[n]; op.issued && op.Op != likes.Add {
						op.Fixed = max(likes.ClockAt(s.Clock.Time(), s.Clock.Instance()), s.newest(op, op.known.Register).Clock.Next())
					}
				}
			}
			stage(s, ctx, c, out)
		}
	}
}

// StartAggregatorWithout is StartAggregator with rules taken away.
func StartAggregatorWithout(b Backends, dead store.Log, cfg AggregatorConfig, hooks AggregatorHooks, o Omit) (*Aggregator, error) {
	return startAggregator(b, dead, cfg, hooks, omit{redo: o.Redo, unite: o.Unite, lease: o.Lease, applied: o.Applied, alone: o.Alone, windowTime: o.WindowTime, fewEvents: o.FewEvents})
}

// The records of the log.
var (
	AppendEvent = appendEvent
	AppendKey   = appendKey
)

// ParseEvent decodes the value of a record.
func ParseEvent(value []byte) (likes.Mutation, error) {
	e, err := logrecord.Parse(value)
	return e.Mutation, err
}

// Timing overrides an instance's intervals. Zero keeps the default.
type Timing struct{ LocalFresh, Doubt, WatchEvery, ReadTimeout, WaitMost, Learn time.Duration }

// StartTimed is Start with another timing.
func StartTimed(b Backends, own Own, contract likes.Contract, cfg Config, hooks Hooks, t Timing) (*Service, error) {
	std := standard()
	if t.LocalFresh != 0 {
		std.localFresh = t.LocalFresh
	}
	if t.Doubt != 0 {
		std.doubt = t.Doubt
	}
	if t.WatchEvery != 0 {
		std.watchEvery = t.WatchEvery
	}
	if t.ReadTimeout != 0 {
		std.readTimeout = t.ReadTimeout
	}
	if t.WaitMost != 0 {
		std.maxCommitWait = t.WaitMost
	}
	if t.Learn != 0 {
		std.learn = t.Learn
	}
	return start(b, own, contract, cfg, hooks, std, omit{})
}

// Lag measures the acknowledged operations that have not reached every store.
type Lag struct {
	// Records is the number of unapplied log records.
	Records int64
	// Dirty is the number of changes that bypassed the log and may not have reached the cache.
	Dirty int
	// Spooled is the number of operations in this instance's spool.
	Spooled int
	// Blind means that this instance bypasses the cache for some partition.
	Blind bool
	// Told is the reference time up to which the cache is current.
	Told time.Time
}

// Lag measures the current lag by querying the log and all databases.
func (s *Service) Lag(ctx context.Context) (l Lag, err error) {
	if s.own.Spool != nil {
		l.Spooled = s.own.Spool.Len()
	}
	l.Told = s.Clock.Time().Add(-s.oldest(nil))

	var ends []store.LogBounds
	err = s.LogBreaker.Do(ctx, func(ctx context.Context) error {
		ends, err = s.Log.Bounds(ctx)
		return err
	})
	if err != nil {
		return l, fmt.Errorf("ask where the log ends: %w", err)
	}

	home := &s.slots.Map().Home
	for c := range s.Databases {
		err := s.on(ctx, c, func(ctx context.Context, db Store) error {
			next, err := s.applied(ctx, db)
			if err != nil {
				return err
			}
			for p, end := range ends {
				if s.layout.Holds(home, c, p) {
					l.Records += store.Unapplied(end, next[p])
					l.Blind = l.Blind || !s.cacheTrusted(c, s.layout.GroupOf(p))
				}
			}
			dirty, _, err := db.DirtyRows(ctx, 1000)
			l.Dirty += dirty
			return err
		})
		if err != nil {
			return l, fmt.Errorf("ask database %d how far it is: %w", c, err)
		}
	}
	return l, nil
}
