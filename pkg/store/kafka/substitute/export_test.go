package substitute

import "context"

// Limits exported for tests.
const (
	KeepBytes    = keepBytes
	SegmentBytes = segmentBytes
)

// Sweep runs the periodic retention check now.
func (b *Broker) Sweep() { b.sweep(context.Background()) }

type NoteFile = noteFile
