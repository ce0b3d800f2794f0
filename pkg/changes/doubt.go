package changes

import (
	"context"
	"slices"
	"time"
)

// If a loss is only possible, the feed gets a new id, as after a certain one. But it goes on serving the changes that it
// has, under the ids that they had.

// span is the part of the feed that was written under one id.
type span struct{ Start, End Cursor }

// doubt is like [Feed.expire], but keeps the changes.
func (f *Feed) doubt(ctx context.Context, id int64) error {
	return f.whileID(ctx, id, func(j *Job[head]) error { return keepAndReportGap(ctx, j, 0) })
}

func keepAndReportGap(ctx context.Context, j *Job[head], database int) error {
	h := &j.State
	oldest, err := j.feed.oldestKept(ctx)
	if err != nil {
		return err
	}
	h.Kept = slices.DeleteFunc(h.Kept, func(s span) bool { return s.End.Stamp < oldest })
	h.Kept = append(h.Kept, span{h.Start, h.End})
	return reportGap(ctx, j, database)
}

// ReportLoss reports a gap, unless the feed is off or has had one since the given time. The feed itself cannot notice
// commits that a database has lost before their changes were read.
func (f *Feed) ReportLoss(ctx context.Context, database int, since time.Time) error {
	stored, err := LoadJob[head](ctx, f, sequencerJob)
	if err != nil || stored.State.End.Feed == 0 {
		return err
	}
	gapAt := stored.State.GapAt
	clockWasAhead := time.Until(gapAt) > time.Minute
	if gapAt.After(since) && !clockWasAhead {
		return nil
	}
	return f.whileID(ctx, stored.State.End.Feed, func(j *Job[head]) error { return keepAndReportGap(ctx, j, database) })
}

// first returns the cursor before which no page is served.
func (h head) first() Cursor {
	first := h.Start
	if len(h.Kept) > 0 {
		first = h.Kept[0].Start
	}
	first.Feed = h.End.Feed
	return first
}

// saltAt returns the salt of the entry at a position.
func (h head) saltAt(position int64) int64 {
	for _, s := range h.Kept {
		if position <= s.End.Position {
			return s.End.salt()
		}
	}
	return h.End.salt()
}

// resume returns the cursor from which a webhook continues after its own has expired.
func (f *Feed) resume(ctx context.Context, sent Cursor) (Cursor, error) {
	h, err := f.head(ctx)
	kept := slices.ContainsFunc(h.Kept, func(s span) bool { return s.End.Feed == sent.Feed })
	if err != nil || !kept {
		return Cursor{}, err
	}
	sent.Feed = h.End.Feed
	return sent, nil
}
