package regionsync

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/retry"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// readNote decodes a JSON note from a region's first database into value. If the note does not exist, value is unchanged.
func readNote(ctx context.Context, s *tier5.Stores, name string, value any) error {
	text, err := s.Tables().Note(ctx, name)
	if err != nil || text == "" {
		return err
	}
	return json.Unmarshal([]byte(text), value)
}

func writeNote(ctx context.Context, s *tier5.Stores, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return s.Tables().SetNote(ctx, name, string(text))
}

// resumeWithin is how long the checkpoints of an interrupted command stay valid.
const resumeWithin = 12 * time.Hour

// checkpoints implements [ranges.Checkpoints] for a command. It stores all checkpoints as one JSON value in the region's
// first database.
type checkpoints struct {
	region *tier5.Stores
	note   string

	Saved  time.Time
	Ranges map[string]json.RawMessage
	// Slots has each region's slot map. Ranges are defined by database, so a move of slots invalidates them.
	Slots []shard.Map
}

func (c *checkpoints) Load(_ context.Context, name string, value any) error {
	if c.Ranges[name] == nil {
		return nil
	}
	return json.Unmarshal(c.Ranges[name], value)
}

func (c *checkpoints) Update(ctx context.Context, name string, change func(json.RawMessage) (any, error)) error {
	value, err := change(c.Ranges[name])
	if err != nil {
		return err
	}
	if c.Ranges[name], err = json.Marshal(value); err != nil {
		return err
	}
	c.Saved = time.Now()
	return writeNote(ctx, c.region, c.note, c)
}

// resumable runs a command's work and saves its checkpoints in the named note of the first region. It retries temporary
// errors for as long as the work makes progress. No slots move meanwhile.
func resumable(ctx context.Context, regions []*tier5.Stores, note string, progress func(rows int), work func(ranges.Runner) error) error {
	for _, s := range regions {
		release, err := s.HoldSlots(ctx)
		if err != nil {
			return err
		}
		defer release()
	}

	// Load the checkpoints, and discard them if they are old or slots have moved since.
	s := regions[0]
	slots := tables.Map(regions, func(s *tier5.Stores) shard.Map { return s.Slots })
	c := &checkpoints{region: s, note: note}
	if err := readNote(ctx, s, note, c); err != nil {
		return err
	}
	if time.Since(c.Saved) > resumeWithin || !slices.Equal(c.Slots, slots) {
		c.Ranges, c.Slots = map[string]json.RawMessage{}, slots
	}

	// Measure progress in rows. A saved checkpoint proves nothing, because every attempt saves one when it claims a range.
	var rows, most int64
	runner := ranges.Runner{Checkpoints: c, Team: ranges.Alone, Resumed: func(n int64) { rows += n }, Pace: func(ctx context.Context, n, _ int) error {
		rows += int64(n)
		progress(n)
		return ctx.Err()
	}}

	for advanced := time.Now(); ; rows = 0 {
		err := work(runner)
		if rows > most {
			most, advanced = rows, time.Now()
		}
		switch {
		case err == nil:
			return s.Tables().SetNote(ctx, note, "")
		case !retry.Temporary(err):
			return err
		case time.Since(advanced) > stalledAfter || retry.Sleep(ctx, time.Second) != nil:
			return fmt.Errorf("%w; run the command again to resume", err)
		}
	}
}
