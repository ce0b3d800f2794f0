package installation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/mirror"
	"likectl/pkg/retry"
	"likectl/pkg/store/backlog"
	"likectl/pkg/store/tables"
	"likectl/pkg/usage"
	"likectl/pkg/visibility"
	"likectl/tiers/tier5"
)

// Acknowledged operations may not have reached this region's log or database yet: they wait in
// the spool of another instance, or in another region.

// stage is one backlog to wait for. The function in its left field returns the backlog's current size. That function
// receives the time at which the previous stage finished.
type stage struct {
	name string
	left func(ctx context.Context, since time.Time) (int64, error)
}

// stages is a sequence of backlogs that must empty in order. It can be polled, so that a user merge can report
// how much is left.
type stages struct {
	rest  []stage
	since time.Time
}

// await waits until all stages have finished. If a backlog stops shrinking, await returns the backlog's size and an error.
func (s *stages) await(ctx context.Context, patience time.Duration) (left int64, err error) {
	for ; len(s.rest) > 0; s.rest, s.since = s.rest[1:], time.Now() {
		if err := backlog.Await(ctx, patience, func() (int64, error) {
			if left, err = s.rest[0].left(ctx, s.since); err != nil {
				left = 0
			}
			return left, err
		}); err != nil {
			return left, fmt.Errorf("gave up waiting for %s: %w", s.rest[0].name, err)
		}
	}
	return 0, nil
}

func awaitStages(ctx context.Context, all ...stage) error {
	_, err := (&stages{all, time.Now()}).await(ctx, backlogStallTimeout)
	return err
}

// upstream returns two backlogs to wait for: the spools of all regions, and then the records that have not been mirrored
// to this region yet. If confirmed is true, a spool counts as empty only after a new heartbeat from its instance.
// Otherwise the last reported size is trusted.
func (t *Tier) upstream(confirmed bool) []stage {
	spooled := func(ctx context.Context, cfg config.Config, first any, since time.Time) (int64, error) {
		n, err := leftInSpool(ctx, cfg.Data)
		registry, shared := first.(migrate.Registry)
		if !shared || err != nil {
			return n, err
		}
		if !confirmed {
			since = time.Time{}
		}
		others, err := migrate.Spooled(ctx, registry, since, func(name string) bool { return sameFolder(name, InstanceName(cfg)) })
		return n + others, err
	}
	spools := stage{"the operations in the spools of all instances", func(ctx context.Context, since time.Time) (int64, error) {
		n, err := spooled(ctx, t.Config, t.Stores.Databases[0], since)
		others, peerErr := t.peers.Sum(ctx, func(cfg config.Config, there *tier5.Stores) (int64, error) {
			return spooled(ctx, cfg, there.Databases[0], since)
		})
		return n + others, errors.Join(err, peerErr)
	}}
	deliveries := map[string]*mirror.Delivery{}
	return []stage{spools, {"the records that MirrorMaker has yet to deliver (see `likectl regions`)", func(ctx context.Context, _ time.Time) (int64, error) {
		return t.peers.Sum(ctx, func(_ config.Config, there *tier5.Stores) (int64, error) {
			if deliveries[there.Region] == nil {
				from, err := t.peers.LogOf(ctx, there)
				if err != nil {
					return 0, err
				}
				deliveries[there.Region] = &mirror.Delivery{Origin: there.Region, From: from, To: t.Stores.Log, Retention: t.kafka.Retention}
			}
			return deliveries[there.Region].Left(ctx)
		})
	}}}
}

// sameFolder reports whether two instances' names have the same machine and data folder.
func sameFolder(a, b string) bool {
	x, y := strings.SplitN(a, ",", 3), strings.SplitN(b, ",", 3)
	return x[0] == y[0] && x[len(x)-1] == y[len(y)-1]
}

// closedEverywhere returns a stage that waits until all other regions reject writes to a merged user or item.
func (t *Tier) closedEverywhere(closed func(context.Context, *tier5.Stores) (bool, error)) stage {
	return stage{"the regions that have yet to learn of the merge", func(ctx context.Context, _ time.Time) (int64, error) {
		return t.peers.Sum(ctx, func(_ config.Config, there *tier5.Stores) (int64, error) {
			if is, err := closed(ctx, there); !is {
				return 1, err
			}
			return 0, nil
		})
	}}
}

// inFlight returns a stage that waits for d, so that requests which began before a merge was announced can finish.
func inFlight(d time.Duration) stage {
	return stage{"running requests", func(_ context.Context, since time.Time) (int64, error) {
		return int64(max(0, d-time.Since(since)+time.Second-1) / time.Second), nil
	}}
}

// userBacklog implements [tiers.Stores.Upstream].
func (t *Tier) userBacklog(user likes.UserID) func(context.Context) (int64, error) {
	announced := t.closedEverywhere(func(ctx context.Context, there *tier5.Stores) (bool, error) {
		_, known, err := there.Databases[0].Erasure(ctx, user)
		return known, err
	})
	all := &stages{append([]stage{announced, inFlight(t.Config.HTTP.RequestTimeout)}, t.upstream(true)...), time.Now()}
	return func(ctx context.Context) (int64, error) {
		left, err := all.await(ctx, 0)
		if left == 0 && err != nil {
			return 0, likes.Errorf(likes.ErrUnavailable, "%s", err.Error())
		}
		return left, nil
	}
}

// drainItem implements [itemmerge.Stores.Drain].
func (t *Tier) drainItem(ctx context.Context, item likes.Item, settle time.Duration) error {
	deleted := t.closedEverywhere(func(ctx context.Context, there *tier5.Stores) (bool, error) {
		rows, err := there.CatalogTables().Get(ctx, tables.Items, []tables.Row{{N: [9]int64{int64(item.Type), int64(item.ID)}}})
		return len(rows) > 0 && rows[0].N[tables.Items.Index("state")] == int64(visibility.Deleted), err
	})
	if err := awaitStages(ctx, deleted, inFlight(settle)); err != nil {
		return err
	}
	return awaitStages(ctx, t.upstream(true)...)
}

// checkUpstream fails if a merge would wait for an instance or a region that is down.
func (t *Tier) checkUpstream(ctx context.Context) error {
	for _, s := range t.upstream(true) {
		if _, err := s.left(ctx, time.Now()); retry.Temporary(err) || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		} else if err != nil {
			return usage.Errorf("a merge needs every acknowledged operation, but %s", err.Error())
		}
	}
	return nil
}
