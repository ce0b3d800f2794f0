package tiers

import (
	"time"

	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/tiers/tier2"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
)

// Hooks report the measurements of every tier. A nil function is not called.
type Hooks struct {
	tier2.Hooks
	Instance   tier3.Hooks
	Aggregator tier3.AggregatorHooks
	// Looked receives the number of edges that the Bloom filter ruled out, and the number read from the edge store.
	// Resharded receives the cause whenever a counter is split into shards or its shards are merged.
	Looked    func(kind string, filtered, read int)
	Resharded func(cause string)
}

func (h *Hooks) ofTier2() tier2.Hooks { return h.Hooks }

func (h *Hooks) ofWritePath() writepath.Hooks { return h.ofTier2().Hooks }

// ofInstance returns the hooks for an instance at tier 3 or above. Lower tiers call h.Wrote after each commit. This
// instance commits nothing itself, so the returned hooks call h.Wrote when operations are acknowledged.
func (h *Hooks) ofInstance() tier3.Hooks {
	instance := h.Instance
	if h.Wrote == nil {
		return instance
	}
	instance.Answered = func(ms []likes.Mutation, results []likes.Result) {
		if h.Instance.Answered != nil {
			h.Instance.Answered(ms, results)
		}
		tier3.PublishWritten(ms, results, batch.FewestLanes, h.Wrote)
	}
	return instance
}

// probed extends the hooks to report each window's outcome to the database's health check. A busy database then needs
// no separate write probe.
func probed(h tier3.AggregatorHooks, done []func(error)) tier3.AggregatorHooks {
	next := h.Window
	h.Window = func(cluster int, w tier3.WindowStats, took time.Duration, err error) {
		if !tier4.OfRegisters(err) {
			done[cluster](err)
		}
		if next != nil {
			next(cluster, w, took, err)
		}
	}
	return h
}

// withLogging adds logging to the hooks for events that need an operator.
func (t *Tier) withLogging(h tier3.AggregatorHooks) tier3.AggregatorHooks {
	letter, out, regained := h.DeadLetter, h.OutOfLog, h.Regained
	h.DeadLetter = func(cluster, partition int, offset int64, reason, err error) {
		if err != nil {
			t.log.Warn("a log record cannot be dead-lettered; its partition is blocked until it can", "database", cluster, "partition", partition, "offset", offset, "error", err)
		} else {
			t.log.Error("a log record cannot be applied and was moved to the dead-letter topic", "database", cluster, "partition", partition, "offset", offset, "reason", reason)
		}
		if letter != nil {
			letter(cluster, partition, offset, reason, err)
		}
	}
	h.OutOfLog = func(cluster int, what *store.OutOfLogError) {
		t.log.Error("records that were to be applied are not in the log", "database", cluster, "error", what)
		if out != nil {
			out(cluster, what)
		}
	}
	h.Regained = func(cluster int, slots shard.Set) {
		t.log.Error("a database had lost its slots and has them again: it lost commits, or an older backup was restored; `likectl reconcile "+
			"--from-log --dry-run` lists what is missing", "database", cluster, "slots", slots.String())
		if regained != nil {
			regained(cluster, slots)
		}
	}
	return h
}
