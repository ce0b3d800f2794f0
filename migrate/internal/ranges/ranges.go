// Package ranges divides long copies and comparisons among instances, and resumes them after a failure.
//
// Work is divided into independent ranges of keys. A checkpoint holds the cursor and the totals of each range. After a
// failure, only the pages since the last checkpoint are repeated.
//
// With n live instances, each instance takes every n-th range. When instances join or leave, two instances may claim the
// same range. The instance with the older claim then cannot save its progress and stops, so no row is counted twice.
package ranges

import (
	"context"
	"encoding/json"
	"fmt"
)

// Checkpoints stores named values as JSON. If nothing is stored under the name, Load leaves its argument unchanged.
type Checkpoints interface {
	Load(ctx context.Context, name string, value any) error
	// Update atomically replaces a value. The callback receives the old value, or nil, and may be called more than once.
	Update(ctx context.Context, name string, change func(json.RawMessage) (any, error)) error
}

// Totals are the results of some ranges.
type Totals struct {
	Rows        int64
	Differences int64    `json:",omitempty"`
	Repaired    int64    `json:",omitempty"`
	Examples    []string `json:",omitempty"`
}

// MaxExamples is how many differences are described.
const MaxExamples = 20

// Found adds one difference to the totals. It keeps the descriptions of the first [MaxExamples] differences.
func (t *Totals) Found(repaired bool, format string, args ...any) {
	if t.Differences++; repaired {
		t.Repaired++
	}
	if len(t.Examples) < MaxExamples {
		t.Examples = append(t.Examples, fmt.Sprintf(format, args...))
	}
}

// Add adds the totals of other ranges.
func (t *Totals) Add(o Totals) {
	t.Rows, t.Differences, t.Repaired = t.Rows+o.Rows, t.Differences+o.Differences, t.Repaired+o.Repaired
	t.Examples = append(t.Examples, o.Examples[:min(len(o.Examples), MaxExamples-len(t.Examples))]...)
}

// Range is a part of a [Work]. The zero Range covers the whole work.
type Range struct {
	// Source is the index of the table or database. Parts is the number of ranges in that source, and Part is
	// this range's index.
	Source, Part, Parts int `json:",omitempty"`
	// Cursor is where the next page begins. Last is the range's last key, or nil if the range has no upper bound.
	Cursor, Last []byte `json:",omitempty"`
}

// Work is a scan whose pages may be repeated. Only Name and Page are required.
type Work struct {
	// Name identifies the work's checkpoint.
	Name string
	// Divide returns about n ranges of similar size.
	Divide func(ctx context.Context, n int) ([]Range, error)
	// Fence is called before a range is claimed. It can block further writes by the instance that had the range before.
	Fence func(ctx context.Context, r Range) error
	// Page processes the page at the range's cursor. It returns the next cursor, or nil after the last page.
	Page func(ctx context.Context, r Range, t *Totals) (next []byte, err error)
	// Settle is called before each checkpoint is saved. It finishes any work that Page has put off.
	Settle func(ctx context.Context, t *Totals) error
}

// Team holds this instance's index and the number of instances that share the work.
type Team struct{ Index, Size int }

// MaxTeam limits the number of instances and of ranges, because all progress is saved in a single checkpoint.
const MaxTeam = 64

// Alone returns the team of a process that does all the work itself.
func Alone() Team { return Team{Size: 1} }

// Takes reports whether the n-th range or partition is this instance's.
func (t Team) Takes(n int) bool { return n%t.Size == t.Index }

// HasRangeIn reports whether a checkpoint has an unfinished range for this instance.
func (t Team) HasRangeIn(text json.RawMessage) bool {
	var c checkpoint
	return json.Unmarshal(text, &c) == nil && c.next(t) >= 0
}

// ranges returns how many ranges to make. Each instance gets several, so that a failed instance's work can be spread evenly.
func (t Team) ranges() int {
	if t.Size == 1 {
		return 1
	}
	return t.Size * min(4, MaxTeam/t.Size)
}
