package installation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/backlog"
	"likectl/pkg/usage"
)

// backlogStallTimeout is how long [Tier.Barrier] waits for a backlog that does not shrink. If an aggregator dies, this is
// enough time for another aggregator to take over its partitions.
const backlogStallTimeout = 30 * time.Second

// Barrier waits until the stores have every operation that was acknowledged before the call. It waits for the spools, the other
// regions and the log. If it gives up, the error says why.
func (t *Tier) Barrier(ctx context.Context) error {
	if !t.onSQLite() {
		// This machine's spool comes first, since its error tells the operator what to do.
		if err := t.awaitSpool(ctx); err != nil {
			return err
		}
		if err := awaitStages(ctx, t.upstream(false)...); err != nil {
			return err
		}
	}
	return t.localBarrier(ctx)
}

// localBarrier waits for this machine's spool, the mirrors between embedded regions, and the log.
func (t *Tier) localBarrier(ctx context.Context) error {
	if err := t.awaitSpool(ctx); err != nil {
		return err
	}
	if all := t.embedded.Load(); all != nil {
		if err := all.awaitMirrors(ctx); err != nil {
			return err
		}
	}
	return t.awaitLog(ctx)
}

// await waits until a backlog is empty. Only this process can use an embedded store. So if the store is embedded and
// appliedHere is false, the backlog cannot shrink, and await fails instead of waiting.
func (t *Tier) await(ctx context.Context, appliedHere bool, size func() (int64, error)) error {
	if t.onSQLite() && !appliedHere {
		return backlog.Await(ctx, 0, size)
	}
	return backlog.Await(ctx, backlogStallTimeout, size)
}

func (t *Tier) awaitSpool(ctx context.Context) error {
	if err := t.await(ctx, t.Stores.Spool != nil, func() (int64, error) { return leftInSpool(ctx, t.Config.Data) }); err != nil {
		return fmt.Errorf("acknowledged operations wait in the spool in %s (%w): a server of tier 2 or higher must be running on that folder", t.Config.Data, err)
	}
	return nil
}

func (t *Tier) awaitLog(ctx context.Context) (err error) {
	if other, switching := t.otherTopic(); other != nil {
		err = t.awaitTopic(ctx, other)
	} else if switching {
		err = likes.Errorf(likes.ErrUnavailable, "this instance has not opened both topics of the migration yet; try again")
	}
	if err == nil {
		err = t.awaitTopic(ctx, t)
	}
	if err == nil && t.Flush != nil {
		_, err = t.Flush(ctx)
	}
	return err
}

// awaitTopic waits until the databases of t have applied the log of a tier.
func (t *Tier) awaitTopic(ctx context.Context, of *Tier) error {
	topic, ends, err := of.logEnds(ctx)
	if err != nil {
		return fmt.Errorf("cannot tell whether acknowledged operations wait in the log: %w", err)
	}
	if err := t.await(ctx, t.Behind != nil, func() (int64, error) { return t.leftInLog(ctx, topic, ends) }); err != nil {
		return fmt.Errorf("acknowledged operations wait in the log (%w): a server of tier 3 or higher with the aggregator role must be running", err)
	}
	return nil
}

// logEnds returns the topic and end offsets of the store's log, even if the configured tier uses no log. The offsets are nil if
// the store has no log.
func (t *Tier) logEnds(ctx context.Context) (topic string, ends []store.LogBounds, err error) {
	if topic = t.Config.Kafka.Topic; t.Stores.Log != nil {
		ends, err = t.Stores.Log.Bounds(ctx)
		return topic, ends, err
	}
	p, err1 := t.Profile(ctx)
	r, err2 := migrate.Load(ctx, t.Registry())
	if r.Exists() {
		p.Tier = t.Side.Tier
	}
	logged := config.NeedsOf(p.Tier).Log
	// A migration to a tier without a log has already drained the old log.
	if err := errors.Join(err1, err2); err != nil || r.Exists() && !logged {
		return topic, nil, err
	}
	switch {
	case t.Config.Needs().Log && len(t.Config.Kafka.Addrs) > 0:
		ends, err = sides.TopicEnds(ctx, t.Config.Kafka.Store())
		if errors.Is(err, sides.ErrNoTopic) && !logged { // no server has started yet
			err = nil
		}
	case t.onSQLite():
		return t.folderLogEnds(ctx)
	case logged:
		err = usage.Errorf("the service runs at tier %d, and this configuration does not name its log; nothing was changed; "+
			"give the service's configuration with -c, or a running server with --admin URL", p.Tier)
	}
	return topic, ends, err
}

// folderLogEnds is [Tier.logEnds] for the log in the data folder.
func (t *Tier) folderLogEnds(ctx context.Context) (topic string, ends []store.LogBounds, err error) {
	if !hasLog(t.Config.Data) {
		return t.Config.Kafka.Topic, nil, nil
	}
	f, err := t.folder(ctx)
	if err != nil {
		return "", nil, err
	}
	topic = cmp.Or(f.topic, t.Config.Kafka.Topic)
	ends, err = t.local.logEnds(ctx, topic)
	return topic, ends, err
}

// leftInLog returns how many records below the given offsets are not applied.
func (t *Tier) leftInLog(ctx context.Context, topic string, ends []store.LogBounds) (int64, error) {
	ledgers := t.Stores.Ledgers(topic) // slots may have moved since the tier was opened
	ledgers.Stripes = t.Config.Layout().Stripes
	return ledgers.Left(ctx, ends)
}

// leftInSpool returns how many operations wait in a data folder's spool, if it has one.
func leftInSpool(ctx context.Context, data string) (int64, error) {
	status, err := spool.StatusIn(ctx, data)
	return int64(status.Entries), err
}
