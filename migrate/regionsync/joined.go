package regionsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"likectl/tiers/tier5"
)

// joinedNote has a [joinMark] for each partition, from the end of a join until a server has found the region whole.
const joinedNote = "joined"

// joinMark says how much of a partition a new region has applied.
type joinMark struct {
	// End is the offset that the region must reach.
	End int64
	// Counted is an offset up to which it has certainly skipped nothing. Earlier releases leave it out.
	Counted int64
	// StartBy is when the other regions' logs begin to lose what the region lacks. It is zero once a server has run.
	StartBy time.Time `json:",omitzero"`
}

// ErrGap means that a new region may have missed records, because they expired before it was known to have applied them.
var ErrGap = errors.New("records may have expired before it read them")

// markJoined saves the marks. All records below the needed offsets are in the copy.
func markJoined(ctx context.Context, own *tier5.Stores, needed []int64) error {
	log, err1 := own.Log.Bounds(ctx)
	applied, err2 := appliedOffsets(ctx, own)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	var startBy time.Time
	if own.Retention > 0 {
		startBy = time.Now().Add(own.Retention)
	}
	marks := make([]joinMark, len(log))
	for p := range marks {
		marks[p] = joinMark{End: log[p].End, Counted: max(applied[p], needed[p]), StartBy: startBy}
	}
	return writeNote(ctx, own, joinedNote, marks)
}

// IsNew reports whether a region was given edges on joining, and [Uncounted] has not returned 0 since.
func IsNew(ctx context.Context, own *tier5.Stores) (bool, error) {
	var marks []joinMark
	err := readNote(ctx, own, joinedNote, &marks)
	return slices.ContainsFunc(marks, func(m joinMark) bool { return m.End > 0 }), err
}

// Uncounted returns how many of the log records that [Join] appended have not been applied yet. If the region was still
// catching up at the last check and its progress cannot be read now, Uncounted returns at least 1 along with the error.
// It returns [ErrGap] from a loss of records until a [Verification] has repaired the region.
func Uncounted(ctx context.Context, own *tier5.Stores) (int64, error) {
	left, marked, err := advanceMarks(ctx, own)
	if err != nil && marked {
		return max(left, 1), err
	}
	if marked && left == 0 { // later starts skip this check
		err = clearMarks(ctx, own)
	}
	return left, err
}

func clearMarks(ctx context.Context, own *tier5.Stores) error {
	return own.Tables().SetNote(ctx, joinedNote, "")
}

// advanceMarks records how far a new region has come, and returns the number of records that are left. Aggregators skip
// expired records, so their offsets count only if the log still begins at or before the previous mark.
func advanceMarks(ctx context.Context, own *tier5.Stores) (left int64, marked bool, err error) {
	var marks []joinMark
	if err := readNote(ctx, own, joinedNote, &marks); err != nil || marks == nil {
		return 0, false, err
	}
	applied, err1 := own.Flush(ctx)
	log, err2 := own.Log.Bounds(ctx)
	if err := errors.Join(err1, err2); err != nil {
		return 0, true, err
	}
	advanced := false
	for p := range min(len(marks), len(applied), len(log)) {
		m := &marks[p]
		firstStart := !m.StartBy.IsZero()
		if log[p].First > m.Counted || (firstStart && time.Now().After(m.StartBy)) {
			return 0, true, fmt.Errorf("region %s may lack likes: %w; keep its servers running, and run `likectl regions verify --repair`", own.Region, ErrGap)
		}
		if applied[p] > m.Counted || firstStart {
			*m = joinMark{End: m.End, Counted: max(m.Counted, applied[p])}
			advanced = true
		}
		left += max(0, m.End-m.Counted)
	}
	if advanced {
		err = writeNote(ctx, own, joinedNote, marks)
	}
	return left, true, err
}

// withGaps returns the regions that have an [ErrGap], once they have applied what is left of their logs.
func withGaps(ctx context.Context, regions []*tier5.Stores) (found []*tier5.Stores, _ error) {
	for _, s := range regions {
		_, _, err := advanceMarks(ctx, s)
		if errors.Is(err, ErrGap) {
			found = append(found, s)
			err = awaitApplied(ctx, s)
		}
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}
