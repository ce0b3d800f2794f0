package logtier

import (
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Omit is what tests take away of the aggregator's rules.
type Omit struct{ Redo, Unite, Lease, Applied bool }

// StartAggregatorWithout is StartAggregator with rules taken away.
func StartAggregatorWithout(b Backends, dead store.Log, cfg AggregatorConfig, hooks AggregatorHooks, o Omit) (*Aggregator, error) {
	return startAggregator(b, dead, cfg, hooks, omit{redo: o.Redo, unite: o.Unite, lease: o.Lease, applied: o.Applied})
}

// The records of the log.
var (
	AppendEvent = appendEvent
	AppendKey   = appendKey
	ParseEvent  = parseEvent
)

// Timing is what tests change of when an instance does what; 0 changes nothing.
type Timing struct{ NearFresh, Doubt, WatchEvery, ReadTimeout, WaitMost, Learn time.Duration }

// StartTimed is Start with another timing.
func StartTimed(b Backends, own Own, contract likes.Contract, cfg Config, hooks Hooks, t Timing) (*Service, error) {
	std := standard()
	if t.NearFresh != 0 {
		std.nearFresh = t.NearFresh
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
		std.waitMost = t.WaitMost
	}
	if t.Learn != 0 {
		std.learn = t.Learn
	}
	return start(b, own, contract, cfg, hooks, std)
}
