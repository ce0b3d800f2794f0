package importer

import (
	"cmp"
	"time"

	"likectl/pkg/likes"
)

// timeTolerance is how far apart an application's two writes of one click may be. The second may wait in a burst.
const timeTolerance = time.Minute

// hasOtherTime reports whether the source contradicts the stored time of a like.
//
// Several of its likes may be merged into one. A merge keeps the earliest time, and a later import the latest.
func (c *Comparison) hasOtherTime(source edgeRow, stored time.Time) bool {
	switch {
	case source.isMerged() && !source.Scanned: // the target's own like has matched
		return false
	case source.firstLikedAt != 0 && !c.contradicts(source.firstLikedAt, stored):
		return false
	default:
		return c.contradicts(source.LikedAt, stored)
	}
}

func (c *Comparison) contradicts(likedAt int64, stored time.Time) bool {
	at := time.UnixMicro(likedAt).UTC()
	reader := c.reading.reader
	switch {
	case at.Sub(stored).Abs() <= timeTolerance:
		return false
	case knownTime(at).IsZero(), likedAt == reader.config.DefaultTime.UnixMicro():
		return false
	case at.After(reader.start): // no repair stores a time in the future
		return false
	}

	// A table with only dates agrees with any time of that day.
	day := stored.In(cmp.Or(reader.config.Zone, time.UTC))
	midnight := time.Date(day.Year(), day.Month(), day.Day(), 0, 0, 0, 0, day.Location())
	return !at.Equal(midnight)
}

// knownTime returns a like's time, or zero for the placeholder of a like without one.
func knownTime(likedAt time.Time) time.Time {
	if (likes.Member{LikedAt: likedAt}).Dated() {
		return likedAt.UTC()
	}
	return time.Time{}
}
