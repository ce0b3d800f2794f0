package changes

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// A failover or a restore can roll a database back. The cursors of webhooks and top lists roll back with the first
// database, so they cannot reveal the loss. The checks in this file compare each database with state kept outside it.

// expireCursors reports a gap, and ends the changes before it.
func expireCursors(ctx context.Context, j *Job[head], database int) error {
	j.State.Kept = nil
	return reportGap(ctx, j, database)
}

// reportGap gives the feed a new id, so that all consumers reload their copies.
func reportGap(ctx context.Context, j *Job[head], database int) error {
	j.feed.Log.Error("a database may have lost changes in a failover or restore; feed cursors expire, webhooks get gap: true, and the top lists are filled again",
		"database", database)
	j.State.End.Feed = newFeedID(true)
	j.State.Start = j.State.End
	j.State.GapAt = time.Now().UTC()
	if err := j.Save(ctx, outbox.Edit{}); err != nil {
		return err
	}
	j.feed.expired.Store(true)
	return nil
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
func (f *Feed) watch(ctx context.Context, restarts *restartWatch) {
	checked := f.WitnessFile == "" // a witness must not vouch for a feed that it has not checked
	watching := false
	job := lifecycle.Job{
		Name:    "change feed check",
		Warning: "could not check whether the change feed has lost entries; this is retried",
		Log:     f.Log,
		Every:   time.Second,
		AtOnce:  true,
	}
	job.Run(ctx, func(ctx context.Context) error {
		if err := f.checkTimeline(ctx, watching); err != nil {
			return err
		}
		watching = true
		if err := restarts.check(ctx); err != nil {
			return err
		}
		checked = true
		f.saveEnd()
		return nil
	})
	if checked {
		f.saveEnd()
	}
}

// checkTimeline stores the first database's timeline, which changes in a failover or a point-in-time restore. If no
// server was watching at that time, a loss cannot be ruled out, and the cursors expire.
func (f *Feed) checkTimeline(ctx context.Context, watching bool) error {
	timeline, err := f.readTimeline(ctx)
	if err != nil {
		return err
	}
	h, err := f.head(ctx)
	if err != nil {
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
		if err := f.doubt(ctx, h.End.Feed); err != nil {
			return err
		}
	}
	stored.State = timeline
	return stored.Save(ctx, outbox.Edit{})
}

// readTimeline returns the first database's timeline, or 0 in SQLite.
func (f *Feed) readTimeline(ctx context.Context) (int64, error) {
	db, ok := f.Databases[0].(store.SlotMaps)
	if !ok {
		return 0, nil
	}
	_, epoch, err := db.SlotMap(ctx)
	timeline := int64(epoch) & math.MaxUint32 // slot moves change only the high bits
	if err == nil {
		f.timeline.Store(timeline)
		f.epoch.Store(int64(epoch))
	}
	return timeline, err
}

// expire expires the cursors, unless the feed has a newer id than the given one.
func (f *Feed) expire(ctx context.Context, id int64) error {
	return f.whileID(ctx, id, func(j *Job[head]) error { return expireCursors(ctx, j, 0) })
}

// whileID repeats an edit of the feed's head until it is saved, or the feed has another id.
func (f *Feed) whileID(ctx context.Context, id int64, edit func(*Job[head]) error) error {
	for {
		j, err := LoadJob[head](ctx, f, sequencerJob)
		if err == nil && j.State.End.Feed == id {
			err = edit(j)
		}
		if !errors.Is(err, errTakenOver) {
			return err
		}
	}
}

// checkSender makes this process a webhook's sender. Only the sender knows the last changes that it has sent. So if it
// has not survived a failover, a loss cannot be ruled out, whatever other servers have seen.
func checkSender(ctx context.Context, j *Job[subscription]) error {
	f, s := j.feed, &j.State
	f.process.CompareAndSwap(0, rand.Int64())
	timeline, err := f.readTimeline(ctx)
	if err == nil && s.Sender != f.process.Load() && s.Timeline != timeline && s.Timeline != 0 && timeline != 0 {
		err = f.doubt(ctx, s.Sent.Feed)
	}
	if err == nil {
		_, err = f.head(ctx) // compares the feed with the end that this process has seen
	}
	if err != nil {
		return err
	}
	s.Sender, s.Timeline = f.process.Load(), timeline
	return j.Save(ctx, outbox.Edit{})
}
