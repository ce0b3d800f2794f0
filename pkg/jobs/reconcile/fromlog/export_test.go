package fromlog

import "time"

// Step is how many offsets are looked at at a time.
const Step = step

// SetPatience sets how long rewound partitions may stay unleased.
func (w *Walk) SetPatience(d time.Duration) { w.awaitTimeout = d }
