package backup

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"likectl/pkg/base/progress"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Summary says what a file holds.
type Summary struct {
	Header Header `json:"-"`
	SHA256 string `json:"sha256"`
	// Rows counts all rows, including kinds not listed below.
	Rows int64 `json:"rows"`

	Likes int64 `json:"likes"`
	Saves int64 `json:"saves"`
	// Tombstones are likes and saves that were undone.
	Tombstones int64 `json:"tombstones"`
	Views      int64 `json:"views"`
	Shares     int64 `json:"shares"`
	// Reactions and Tallies are the totals of the configured counters.
	Reactions int64 `json:"reactions"`
	Tallies   int64 `json:"tallies"`
	Items     int64 `json:"items"`
	Blocks    int64 `json:"blocks"`
	Follows   int64 `json:"follows"`
	Erasures  int64 `json:"erasures"`

	// CounterTypes holds the stored counter definitions.
	CounterTypes []tables.Row `json:"-"`

	// justErased holds the hashes of users whose erasure may have finished during the backup. The file may
	// still contain rows of these users, read before the erasure.
	justErased map[store.UserHash]bool
}

// clockSkew is how far the database's clock may be behind that of the backup's writer.
const clockSkew = 24 * time.Hour

func (s *Summary) count(t *tables.Table, rows []tables.Row) {
	n := int64(len(rows))
	s.Rows += n
	switch t {
	case tables.Items:
		s.Items += n
	case tables.Blocks, tables.ItemBlocks:
		s.Blocks += n
	case tables.Follows:
		s.Follows += n
	case tables.Erasures:
		s.Erasures += n
		for _, r := range rows {
			if r.N[t.Index("finished_at")] > s.Header.CreatedAt.Add(-clockSkew).UnixMicro() {
				s.justErased[store.UserHash([]byte(r.Bytes))] = true
			}
		}
	case tables.CounterTypes:
		s.CounterTypes = append(s.CounterTypes, rows...)
	case tables.Edges:
		for _, r := range rows {
			switch e := tables.EdgeOf(r); {
			case !e.Liked:
				s.Tombstones++
			case e.Counter == likes.Saves:
				s.Saves++
			case e.Counter == likes.Likes:
				s.Likes++
			default:
				s.Reactions++
			}
		}
	case tables.Counters:
		for _, r := range rows {
			switch c := tables.CountOf(r); {
			case c.Counter == likes.Shares:
				s.Shares += c.N
			case c.Counter == likes.Views:
				s.Views += c.N
			case c.Counter.IsTally():
				s.Tallies += c.N
			}
		}
	}
}

// Progress counts rows as they are read.
type Progress struct{ done, total atomic.Int64 }

// Sample returns the current progress. It may be called from any goroutine.
func (p *Progress) Sample() progress.Sample {
	s := progress.Sample{Done: p.done.Load(), Total: p.total.Load()}
	if s.Done == 0 && s.Total == 0 {
		s.Waits = "the first rows"
	}
	return s
}

// Check reads a file to its end. An error that wraps [ErrBadFile] says what is wrong with it.
func Check(r io.Reader, p *Progress) (Summary, error) {
	return decode(r, p, func(*tables.Table, []tables.Row) error { return nil })
}

// String lists the contents as text.
func (s Summary) String() string {
	text := fmt.Sprintf("likes %d, saves %d, records of unlikes %d, views %d, shares %d, items %d, blocks %d, follows %d, erased users %d",
		s.Likes, s.Saves, s.Tombstones, s.Views, s.Shares, s.Items, s.Blocks, s.Follows, s.Erasures)
	if s.Reactions+s.Tallies > 0 {
		text += fmt.Sprintf(", other reactions %d, other tallies %d", s.Reactions, s.Tallies)
	}
	return text
}
