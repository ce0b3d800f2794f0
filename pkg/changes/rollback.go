package changes

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
)

// A failover or a restore can roll a database back. The cursors of webhooks and top lists roll back with the first
// database, so they cannot reveal the loss. The checks in this file compare each database with state kept outside it.

// expireCursors gives the feed a new id, so that all consumers reload their copies.
func expireCursors(ctx context.Context, j *Job[head], database int) error {
	j.feed.Log.Error("a database may have lost changes in a failover or restore; feed cursors expire, webhooks get gap: true, and the top lists are filled again",
		"database", database)
	j.State.End.Feed = rand.Int64() | 1
	j.State.Start = j.State.End
	return j.Save(ctx, outbox.Edit{})
}

// checkEnd expires the cursors if the feed has lost an end that this process saw before it loaded j.
func (f *Feed) checkEnd(ctx context.Context, j *Job[head], seen *Cursor) error {
	end := j.State.End
	if seen == nil || seen.Feed != end.Feed || *seen == end {
		return nil
	}
	if seen.Position < end.Position {
		rows, err := f.Databases[0].ReadRows(ctx, outbox.Range{Table: tables.ChangePages, From: seen.Position, To: end.Position}, 1)
		if err != nil || len(rows) == 0 {
			return err
		}
		if p := pageOf(rows[0]); p.stamp == seen.Stamp || p.start() >= seen.Position { // intact, or past the retention
			return nil
		}
	}
	return expireCursors(ctx, j, 0)
}

// countBatch raises a counter in database n before a batch of its outbox rows enters the feed. A rollback that loses
// the rows also lowers the counter below its copy in j.
func (f *Feed) countBatch(ctx context.Context, j *Job[head], n int) error {
	batches, err := LoadJob[int64](ctx, &Feed{Databases: f.Databases[n:]}, batchesRow)
	if err != nil {
		return err
	}
	s := &j.State.Sources[n]
	if batches.State < s.Batches {
		s.Batches = batches.State
		if err := expireCursors(ctx, j, n); err != nil {
			return err
		}
	}
	batches.State++
	if err = batches.Save(ctx, outbox.Edit{}); err == nil {
		s.Batches = batches.State
	}
	return err
}

// watch runs on every server, so that each has seen a recent end of the feed when the first database fails over.
func (f *Feed) watch(ctx context.Context) {
	for watching := false; ctx.Err() == nil; _ = retry.Sleep(ctx, time.Second) {
		if f.checkTimeline(ctx, watching) == nil { // the jobs report outages
			watching = true
		}
	}
}

// checkTimeline stores the first database's timeline, which changes in a failover or a point-in-time restore. If no
// server was watching at that time, a loss cannot be ruled out, and the cursors expire.
func (f *Feed) checkTimeline(ctx context.Context, watching bool) error {
	var timeline int64 // 0 in SQLite
	if db, ok := f.Databases[0].(store.SlotMaps); ok {
		_, epoch, err := db.SlotMap(ctx)
		if err != nil {
			return err
		}
		timeline = int64(epoch) & math.MaxUint32 // slot moves change only the high bits
	}
	if _, err := f.head(ctx); err != nil {
		return err
	}
	stored, err := LoadJob[int64](ctx, f, timelineRow)
	if err != nil || stored.State == timeline {
		return err
	}
	if !watching && stored.State != 0 && timeline != 0 {
		// A server that was watching may still be reconnecting. If it stores the timeline meanwhile, this save fails.
		if err := retry.Sleep(ctx, leaseTTL); err != nil {
			return err
		}
		if err := stored.Save(ctx, outbox.Edit{}); err != nil {
			return err
		}
		j, err := LoadJob[head](ctx, f, sequencerJob)
		if err != nil {
			return err
		}
		if err := expireCursors(ctx, j, 0); err != nil {
			return err
		}
	}
	stored.State = timeline
	return stored.Save(ctx, outbox.Edit{})
}
