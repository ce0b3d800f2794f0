package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// This file describes the recount that follows a restart or failover of a database from tier 4 on.
//
// Every lost commit has applied records between the offsets that the database came back with and the log's end at that
// time. So only the counters that those records name can be wrong. The state is stored beside the counters, and a second
// failover rolls back both the progress and the repairs.

// RecountRange is the part [From, To) of a log partition.
type RecountRange struct {
	Partition int   `json:"partition"`
	From      int64 `json:"from"`
	To        int64 `json:"to"`
}

// DatabaseStart is a restart, failover or restore of a database.
type DatabaseStart struct {
	At time.Time
	// Offsets has the applied offsets that it began with, by partition. It is nil if they are unknown.
	Offsets map[int]int64
}

// Recount is the recount of one topic in one database.
type Recount struct {
	// Epoch is the database's epoch. Each start up to it is included in the state, or listed in Starts.
	Epoch likes.Epoch `json:"epoch"`
	// Since is the time of the last included start.
	Since time.Time `json:"since,omitzero"`
	// Ranges has the records whose counters are not recounted yet, and Busy the counters that changed too fast.
	Ranges []RecountRange `json:"ranges,omitempty"`
	Busy   []Key          `json:"busy,omitempty"`
	// Repaired is the number of wrong counters so far.
	Repaired int `json:"repaired,omitempty"`
	// Incomplete means that the log could not name all counters, so only a check of the whole store finds the wrong ones.
	Incomplete bool `json:"incomplete,omitempty"`

	// Starts has the starts that are not included yet, oldest first.
	Starts []DatabaseStart `json:"-"`
	Source RecountSource   `json:"-"`
}

// RecountSource says where a [Recount] was read.
type RecountSource struct {
	// Server identifies one run of the database's server.
	Server int64
	// Text is the state as it was stored, and Epoch the epoch in it.
	Text  string
	Epoch likes.Epoch
}

// Left returns about how many records remain. It is 0 only if the recount has ended.
func (s *Recount) Left() int64 {
	left := int64(len(s.Busy) + len(s.Starts))
	for _, r := range s.Ranges {
		left += r.To - r.From
	}
	return left
}

// Progress describes a recount that has not ended.
func (s *Recount) Progress() string {
	if len(s.Starts) > 0 {
		return "the recount after a restart or failover waits for an aggregator"
	}
	return fmt.Sprintf("the recount after a restart or failover has %d log records left", s.Left())
}

// Update includes the new starts, and drops the records that have left the log. The log's bounds must have been read after
// the state.
func (s *Recount) Update(log []LogBounds, applies func(partition int) bool) {
	for _, start := range s.Starts {
		s.Since = start.At
		if start.Offsets == nil {
			s.Incomplete = true
			continue
		}
		for partition, bounds := range log {
			if from := start.Offsets[partition]; from < bounds.End && applies(partition) {
				s.add(RecountRange{partition, from, bounds.End})
			}
		}
	}
	s.Starts = nil
	for i, r := range s.Ranges {
		bounds := log[r.Partition]
		s.Ranges[i] = RecountRange{r.Partition, max(r.From, bounds.First), min(r.To, bounds.End)}
		if s.Ranges[i] != r {
			s.Incomplete = true
		}
	}
	s.Ranges = slices.DeleteFunc(s.Ranges, func(r RecountRange) bool { return r.From >= r.To })
}

func (s *Recount) add(r RecountRange) {
	for i, open := range s.Ranges {
		if open.Partition == r.Partition {
			s.Ranges[i] = RecountRange{r.Partition, min(open.From, r.From), max(open.To, r.To)}
			return
		}
	}
	s.Ranges = append(s.Ranges, r)
}

// Correction is the difference between a counter's edges and its count. Likes change both alike, so it holds until the
// counter is rewritten or the database's epoch ends.
type Correction struct {
	Key
	By         int64
	Epoch      likes.Epoch
	Generation int64
}

// Recounts stores recounts.
type Recounts interface {
	// Recount reads a topic's state.
	Recount(ctx context.Context, topic string) (Recount, error)
	// SaveRecount stores a state. It returns ErrFenced if the stored one or the server has changed since it was read.
	SaveRecount(ctx context.Context, topic string, s Recount) error
	// CorrectCounts applies the corrections that still hold, and returns their keys, which must be distinct. The same
	// transaction reports them to the cache and the change feed.
	CorrectCounts(ctx context.Context, all []Correction) ([]Key, error)
}

// EditRecount changes a topic's state. It may call the function several times.
func EditRecount(ctx context.Context, db Recounts, topic string, change func(*Recount)) error {
	for {
		state, err := db.Recount(ctx, topic)
		if err != nil {
			return err
		}
		change(&state)
		if err := db.SaveRecount(ctx, topic, state); !errors.Is(err, likes.ErrFenced) {
			return err
		}
	}
}

// InheritRecount marks a topic's recount as incomplete if that of a closed topic was not finished.
func InheritRecount(ctx context.Context, db Recounts, topic, closed string) error {
	old, err := db.Recount(ctx, closed)
	finished := old.Left() == 0 && !old.Incomplete
	if err != nil || finished {
		return err
	}
	return EditRecount(ctx, db, topic, func(s *Recount) { s.Incomplete = true })
}
