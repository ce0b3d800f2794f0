package service

import (
	"cmp"
	"context"
	"errors"

	"likectl/cmd/internal/service/backlogs"
	"likectl/migrate"
	"likectl/migrate/tiermove"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Barrier waits until the stores have every operation that was acknowledged before the call. It waits for the spools, the other
// regions and the log. If it gives up, the error says why.
func (t *Tier) Barrier(ctx context.Context) error { return t.backlogs.AwaitAll(ctx) }

func (t *Tier) newWaiter(upstream *backlogs.Upstream) *backlogs.Waiter {
	return &backlogs.Waiter{
		Upstream:   upstream,
		Aggregates: t.Behind != nil,
		Flush:      t.Flush,
		Waiting:    t.Waiting,
		Topics:     t.openTopics,
		AwaitMirrors: func(ctx context.Context) error {
			if all := t.embedded.Load(); all != nil {
				return all.awaitMirrors(ctx)
			}
			return nil
		},
	}
}

// openTopics implements [backlogs.Waiter.Topics].
func (t *Tier) openTopics() ([]backlogs.Topic, error) {
	other, switching := t.otherTopic()
	switch {
	case !switching:
		return []backlogs.Topic{t.logEnds}, nil
	case other == nil:
		return nil, likes.Errorf(likes.ErrUnavailable, "this instance has not opened both topics of the migration yet; try again")
	default:
		return []backlogs.Topic{other.logEnds, t.logEnds}, nil
	}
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
		ends, err = tiermove.TopicEnds(ctx, t.Config.Kafka.Store())
		if errors.Is(err, tiermove.ErrNoTopic) && !logged { // no server has started yet
			err = nil
		}
	case t.onSQLite():
		return t.folderLogEnds(ctx)
	case logged:
		err = usageerr.Errorf("the service runs at tier %d, and this configuration does not name its log; nothing was changed; "+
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
