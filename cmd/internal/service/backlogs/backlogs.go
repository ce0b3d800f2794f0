// Package backlogs waits until acknowledged operations have reached the stores. Until then, an operation is in an
// instance's spool, in another region, or in the log.
package backlogs

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/serving/spool"
	"likectl/pkg/store"
	"likectl/tiers"
)

// StallTimeout is how long a [Waiter] waits for a backlog that does not shrink. If an aggregator dies, this is
// enough time for another aggregator to take over its partitions.
const StallTimeout = 30 * time.Second

// Topic returns a topic's name and its end offsets, which are nil if the store has no log.
type Topic func(context.Context) (name string, ends []store.LogBounds, err error)

// Waiter waits for the backlogs of one tier.
type Waiter struct {
	*Upstream

	// Aggregates is set if this process applies the log.
	Aggregates bool
	// Flush is [tiers.Tier.Flush].
	Flush func(context.Context) ([]int64, error)
	// Waiting is [tiers.Tier.Waiting].
	Waiting func(context.Context) error
	// Topics returns the topics that may have unapplied operations. A migration can have two.
	Topics func() ([]Topic, error)
	// AwaitMirrors waits for the mirrors between embedded regions, if there are any.
	AwaitMirrors func(context.Context) error
}

// AwaitAll waits for the spools of all instances, the other regions and the log.
func (w *Waiter) AwaitAll(ctx context.Context) error {
	if w.Stores.Engine != tiers.SQLite {
		// This machine's spool comes first, since its error tells the operator what to do.
		if err := w.AwaitSpool(ctx); err != nil {
			return err
		}
		if err := awaitStages(ctx, w.reportedSpools(), w.unmirrored()); err != nil {
			return err
		}
	}
	return w.AwaitLocal(ctx)
}

// AwaitLocal waits for this machine's spool, the mirrors between embedded regions, and the log.
func (w *Waiter) AwaitLocal(ctx context.Context) error {
	if err := w.AwaitSpool(ctx); err != nil {
		return err
	}
	if err := w.AwaitMirrors(ctx); err != nil {
		return err
	}
	return w.AwaitLog(ctx)
}

// AwaitSpool waits for this machine's spool.
func (w *Waiter) AwaitSpool(ctx context.Context) error {
	if err := w.await(ctx, w.Stores.Spool != nil, func() (int64, error) { return InSpool(ctx, w.Config.Data) }); err != nil {
		return fmt.Errorf("acknowledged operations wait in the spool in %s (%w): a server of tier 2 or higher must be running on that folder", w.Config.Data, err)
	}
	return nil
}

// AwaitLog waits until the stores have all operations that are in the log now.
func (w *Waiter) AwaitLog(ctx context.Context) error {
	all, err := w.Topics()
	if err != nil {
		return err
	}
	for _, topic := range all {
		if err := w.awaitTopic(ctx, topic); err != nil {
			return err
		}
	}
	if w.Flush != nil {
		_, err = w.Flush(ctx)
	}
	return err
}

// awaitTopic waits until the databases have applied a topic.
func (w *Waiter) awaitTopic(ctx context.Context, read Topic) error {
	topic, ends, err := read(ctx)
	if err != nil {
		return fmt.Errorf("cannot tell whether acknowledged operations wait in the log: %w", err)
	}

	unapplied := func() (int64, error) {
		n, err := w.InLog(ctx, topic, ends)
		if err == nil && n > 0 && w.Waiting != nil {
			err = w.Waiting(ctx)
		}
		return n, err
	}
	if err := w.await(ctx, w.Aggregates, unapplied); err != nil {
		return fmt.Errorf("acknowledged operations wait in the log (%w): a server of tier 3 or higher with the aggregator role must be running", err)
	}
	return nil
}

// await waits until a backlog is empty. Only this process can use an embedded store. So if the store is embedded and
// appliedHere is false, the backlog cannot shrink, and await fails instead of waiting.
func (w *Waiter) await(ctx context.Context, appliedHere bool, size func() (int64, error)) error {
	if w.Stores.Engine == tiers.SQLite && !appliedHere {
		return store.AwaitBacklog(ctx, 0, size)
	}
	return store.AwaitBacklog(ctx, StallTimeout, size)
}

// InLog returns how many records below the given offsets are not applied.
func (w *Waiter) InLog(ctx context.Context, topic string, ends []store.LogBounds) (int64, error) {
	ledgers := w.Stores.Ledgers(topic) // slots may have moved since the tier was opened
	ledgers.Stripes = w.Config.Layout().Stripes
	return ledgers.Left(ctx, ends)
}

// InSpool returns how many operations wait in a data folder's spool, if it has one.
func InSpool(ctx context.Context, data string) (int64, error) {
	status, err := spool.StatusIn(ctx, data)
	return int64(status.Entries), err
}
