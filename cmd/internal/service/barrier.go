package service

import (
	"cmp"
	"context"
	"errors"

	"likectl/cmd/internal/service/backlogs"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Barrier waits until the stores have every operation that was acknowledged before the call. It waits for the spools, the other
// regions and the log. If it gives up, the error says why.
func (a *Assembly) Barrier(ctx context.Context) error { return a.backlogs.AwaitAll(ctx) }

func (a *Assembly) newWaiter(upstream *backlogs.Upstream) *backlogs.Waiter {
	return &backlogs.Waiter{
		Upstream:   upstream,
		Aggregates: a.Tier.Behind != nil,
		Flush:      a.Tier.Flush,
		Waiting:    a.Tier.Waiting,
		Topics:     a.openTopics,
		AwaitMirrors: func(ctx context.Context) error {
			if all := a.Regions.embedded.Load(); all != nil {
				return all.awaitMirrors(ctx)
			}
			return nil
		},
	}
}

// openTopics implements [backlogs.Waiter.Topics].
func (a *Assembly) openTopics() ([]backlogs.Topic, error) {
	other, switching := a.Migration.otherTopic()
	switch {
	case !switching:
		return []backlogs.Topic{a.logEnds}, nil
	case other == nil:
		return nil, likes.Errorf(likes.ErrUnavailable, "this instance has not opened both topics of the migration yet; try again")
	default:
		return []backlogs.Topic{other.logEnds, a.logEnds}, nil
	}
}

// logEnds returns the topic and end offsets of the store's log, even if the configured tier uses no log. The offsets are nil if
// the store has no log.
func (a *Assembly) logEnds(ctx context.Context) (topic string, ends []store.LogBounds, err error) {
	if topic = a.Config.Kafka.Topic; a.Stores.Log != nil {
		ends, err = a.Stores.Log.Bounds(ctx)
		return topic, ends, err
	}
	p, err1 := a.Databases.Profile(ctx)
	r, err2 := migrate.Load(ctx, a.Migration.Registry)
	if r.Exists() {
		p.Tier = a.Migration.Side.Tier
	}
	logged := config.NeedsOf(p.Tier).Log
	// A migration to a tier without a log has already drained the old log.
	if err := errors.Join(err1, err2); err != nil || r.Exists() && !logged {
		return topic, nil, err
	}
	switch {
	case a.Config.Needs().Log && len(a.Config.Kafka.Addrs) > 0:
		ends, err = planner.TopicEnds(ctx, a.Config.Kafka.Store())
		if errors.Is(err, planner.ErrNoTopic) && !logged { // no server has started yet
			err = nil
		}
	case a.onSQLite():
		return a.folderLogEnds(ctx)
	case logged:
		err = usageerr.Errorf("the service runs at tier %d, and this configuration does not name its log; nothing was changed; "+
			"give the service's configuration with -c, or a running server with --admin URL", p.Tier)
	}
	return topic, ends, err
}

// folderLogEnds is [Assembly.logEnds] for the log in the data folder.
func (a *Assembly) folderLogEnds(ctx context.Context) (topic string, ends []store.LogBounds, err error) {
	if !hasLog(a.Config.Data) {
		return a.Config.Kafka.Topic, nil, nil
	}
	f, err := a.folder(ctx)
	if err != nil {
		return "", nil, err
	}
	topic = cmp.Or(f.topic, a.Config.Kafka.Topic)
	ends, err = a.local.logEnds(ctx, topic)
	return topic, ends, err
}
