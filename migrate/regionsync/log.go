package regionsync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/migrate"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// stalledAfter is the timeout for work that makes no progress.
const stalledAfter = time.Minute

// scan calls f with every page of a region's registers.
func scan(ctx context.Context, s *tier5.Stores, f func([]store.SlotEdge) error) error {
	return tables.WalkEdges(ctx, s.Registers, nil, scanPage, func(rs []store.SlotEdge, _ []byte) error { return f(rs) })
}

// replay appends another region's registers to a region's log, marked so that they are not mirrored.
func replay(ctx context.Context, to *tier5.Stores, origin string, rs []store.SlotEdge) error {
	return retry.Do(ctx, func() error {
		return logrecord.AppendTo(ctx, to.Log, to.Layout, tables.Map(rs, tables.Replay), map[string]string{store.Mirrored: origin})
	})
}

// awaitApplied waits until a region's edge store has every record now in its log.
func awaitApplied(ctx context.Context, s *tier5.Stores) error {
	ends, err := s.Log.Bounds(ctx)
	if err == nil {
		err = store.AwaitBacklog(ctx, stalledAfter, func() (int64, error) { return unapplied(ctx, s, ends) })
	}
	if errors.Is(err, store.ErrStalled) {
		return likes.Errorf(likes.ErrUnavailable, "records wait in the log of region %s (%w); check that an aggregator runs there", s.Region, err)
	} else if err != nil {
		return fmt.Errorf("region %s: %w", s.Region, err)
	}
	return nil
}

// unapplied returns the number of records below the given offsets that have not reached a region's edge store.
func unapplied(ctx context.Context, s *tier5.Stores, ends []store.LogBounds) (left int64, err error) {
	applied, err := s.Flush(ctx)
	for p := range min(len(ends), len(applied)) {
		left += store.Unapplied(ends[p], applied[p])
	}
	return left, err
}

// AwaitMirrored waits until every region has received and applied the records that any of them has accepted so far.
func AwaitMirrored(ctx context.Context, j *migrate.Job, regions []*tier5.Stores, retention time.Duration) error {
	for _, p := range (Verification{Regions: regions}).pairs() {
		d := mirror.Delivery{Origin: p.from.Region, From: p.from.Log, To: p.to.Log, Retention: retention}
		err := await(ctx, j, func() (string, error) {
			if left, err := d.Left(ctx); left == 0 || err != nil {
				return "", err
			}
			return fmt.Sprintf("MirrorMaker has yet to deliver records of topic %s from %s to %s", p.from.Topic, p.from.Region, p.to.Region), nil
		})
		if err != nil {
			return err
		}
	}
	return errors.Join(tables.Map(regions, func(s *tier5.Stores) error { return awaitApplied(ctx, s) })...)
}
