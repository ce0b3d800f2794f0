package tiertools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
)

// slotRow is one database in JSON.
type slotRow struct {
	Database int    `json:"database"`
	Place    string `json:"place"`
	Slots    string `json:"slots"`
	Number   int    `json:"number"`
	// The sizes are nil if the rows were not counted.
	Counters *int64 `json:"counters,omitempty"`
	Edges    *int64 `json:"edges,omitempty"`
	Bytes    *int64 `json:"bytes,omitempty"`
}

// slotList is the output of List.
type slotList struct {
	Version   int64         `json:"version"`
	Databases []slotRow     `json:"databases"`
	Move      *slots.Record `json:"move,omitempty"`
	// Items says where the items and text ids are.
	Items string `json:"items"`
}

// sizes holds, for each database, the row counts by slot and the total size in bytes.
type sizes struct {
	each  [][shard.Slots]store.SlotSize
	bytes []int64
}

func count(ctx context.Context, m *slots.Mover) (s sizes, err error) {
	for c, db := range m.Databases {
		each, bytes, err := db.SlotSizes(ctx)
		if err != nil {
			return s, fmt.Errorf("database %d: %w", c, err)
		}
		s.each = append(s.each, each)
		s.bytes = append(s.bytes, bytes)
	}
	return s, nil
}

// of returns the number of rows and bytes that the given slots occupy in one database. The number of bytes is an
// estimate, which assumes that all rows in the database have the same size.
func (s *sizes) of(database int, set *shard.Set) (size store.SlotSize, bytes int64) {
	var all int64
	for slot, of := range s.each[database] {
		all += of.Counters + of.Edges
		if set[slot] {
			size.Counters += of.Counters
			size.Edges += of.Edges
		}
	}
	if all > 0 {
		bytes = int64(float64(s.bytes[database]) * float64(size.Counters+size.Edges) / float64(all))
	}
	return size, bytes
}

// newest returns the current assignment of slots to databases. The first server to start creates the assignment, so
// newest fails if no server has ever started.
func newest(ctx context.Context, m *slots.Mover) (store.SlotMap, error) {
	all := make([]store.SlotMaps, len(m.Databases))
	for i, db := range m.Databases {
		all[i] = db
	}
	n, _, err := slots.Newest(ctx, all)
	if err == nil && n.Version == 0 {
		err = likes.Errorf(likes.ErrInvalid, "no instance has started with these databases: the first one gives them the map of slots")
	}
	return n, err
}

// listSlots prints the slots that each database owns.
func listSlots(ctx context.Context, w io.Writer, open moverOpener, o slotsOptions) error {
	return withMover(ctx, open, o, false, func(m *slots.Mover, names []string) error {
		now, err := newest(ctx, m)
		if err != nil {
			return err
		}
		layout, _, err := slots.CatalogOf(m.Databases).Newest(ctx)
		if err != nil {
			return err
		}
		l := slotList{Version: now.Version, Items: itemsState(&layout, now.Home)}
		if l.Move, err = m.Pending(ctx); err != nil {
			return err
		}
		var s sizes
		if !o.Fast {
			if s, err = count(ctx, m); err != nil {
				return err
			}
		}
		for c, name := range names {
			of := now.Home.Of(c)
			r := slotRow{Database: c, Place: name, Slots: of.String(), Number: of.Len()}
			if !o.Fast {
				size, bytes := s.of(c, &of)
				r.Counters, r.Edges, r.Bytes = &size.Counters, &size.Edges, &bytes
			}
			l.Databases = append(l.Databases, r)
		}
		return printSlots(w, o, l)
	})
}

func printSlots(w io.Writer, o slotsOptions, l slotList) error {
	if o.Output == cli.JSON {
		return json.NewEncoder(w).Encode(l)
	}
	header := []string{"DATABASE", "PLACE", "SLOTS", "NUMBER"}
	if !o.Fast {
		header = append(header, "COUNTERS", "EDGES", "BYTES")
	}
	table := [][]string{header}
	for _, r := range l.Databases {
		cells := []string{strconv.Itoa(r.Database), r.Place, cmp.Or(short(r.Slots), "none"), strconv.Itoa(r.Number)}
		if !o.Fast {
			cells = append(cells, strconv.FormatInt(*r.Counters, 10), strconv.FormatInt(*r.Edges, 10), humanize.IBytes(uint64(max(*r.Bytes, 0))))
		}
		table = append(table, cells)
	}
	err := cli.PrintTable(w, table)
	advice := map[string]string{inFirst: "; `likectl slots spread` divides them", beingMoved: "; if that was interrupted, run `likectl slots spread`, with --undo to go back"}
	if len(l.Databases) > 1 {
		_, e := fmt.Fprintf(w, "\nitems and text ids are %s%s\n", l.Items, advice[l.Items])
		err = errors.Join(err, e)
	}
	if r := l.Move; r != nil {
		_, e := fmt.Fprintf(w, "\nslots %s are being moved from database %d to %d since %s, in phase %s: resume with `likectl slots move`, or cancel with --abort\n",
			short(r.Slots), r.Source, r.Target, r.Started.Format(time.RFC3339), r.Phase)
		err = errors.Join(err, e)
	}
	return err
}

// short abbreviates a list of slots for display.
func short(list string) string {
	set, _ := shard.ParseSet(list) // parsing fails only for an empty list
	return set.Short()
}

// plannedMove describes one move of slots in the output of a dry run.
type plannedMove struct {
	Slots    string `json:"slots"`
	Source   int    `json:"source"`
	Target   int    `json:"target"`
	Counters int64  `json:"counters"`
	Edges    int64  `json:"edges"`
	Bytes    int64  `json:"bytes"`
}

// moveSlots moves slots to another database. A dry run only prints the moves. With o.Abort, moveSlots cancels the move in
// progress instead.
func moveSlots(ctx context.Context, w, talk io.Writer, open moverOpener, o slotsOptions) error {
	return withMover(ctx, open, o, !o.DryRun || o.Abort, func(m *slots.Mover, names []string) error {
		if o.Abort {
			return abortMove(ctx, w, m, o)
		}
		to, err := slotsTarget(o.To, names)
		if err != nil {
			return err
		}
		now, err := newest(ctx, m)
		if err != nil {
			return err
		}
		want := slots.Want{Slots: o.Slots, Target: to}
		if err := service.CheckRegions(ctx, m, o.Config); err != nil {
			return err
		}
		if o.DryRun {
			return planMove(ctx, w, m, &now, want, o)
		}
		if err := service.RecordForRegions(ctx, m, o.Config); err != nil {
			return err
		}
		m.Say = func(p slots.Phase, r *slots.Record) {
			_, _ = fmt.Fprintf(talk, "slots %s from database %d to %d: %s\n", short(r.Slots), r.Source, r.Target, doing[p]) // progress output is best effort
		}
		m.CopiedItems = reportItems(talk)
		done, err := m.Move(ctx, want)
		return errors.Join(err, printDone(w, o, done, err))
	})
}

var doing = map[slots.Phase]string{
	slots.Announce: "announce the move, and wait until all instances know",
	slots.Clear:    "remove leftovers from the target",
	slots.Copy:     "copy",
	slots.Follow:   "apply the log to the copy",
	slots.Compare:  "compare",
	slots.Freeze:   "stop counting, copy and verify the rest, and switch",
	slots.Switch:   "finish the switch",
}

// planMove prints the moves that want requires, each with its size. It changes nothing.
func planMove(ctx context.Context, w io.Writer, m *slots.Mover, now *store.SlotMap, want slots.Want, o slotsOptions) error {
	moves, err := slots.Plan(now, want, len(m.Databases))
	if err != nil {
		return err
	}

	s, err := count(ctx, m)
	if err != nil {
		return err
	}
	if m.Stripes > 0 { // from tier 4 on, the edges stay in Cassandra
		for db := range s.each {
			for slot := range s.each[db] {
				s.each[db][slot].Edges = 0
			}
		}
	}

	all := make([]plannedMove, 0, len(moves))
	for _, r := range moves {
		set, err := shard.ParseSet(r.Slots)
		if err != nil {
			return err
		}
		size, bytes := s.of(r.Source, &set)
		all = append(all, plannedMove{Slots: r.Slots, Source: r.Source, Target: r.Target, Counters: size.Counters, Edges: size.Edges, Bytes: bytes})
	}

	if o.Output == cli.JSON {
		return json.NewEncoder(w).Encode(all)
	}
	if len(all) == 0 {
		_, err := fmt.Fprintf(w, "nothing to move: database %d has these slots\n", want.Target)
		return err
	}

	table := [][]string{{"SLOTS", "FROM", "TO", "COUNTERS", "EDGES", "BYTES"}}
	for _, p := range all {
		table = append(table, []string{
			short(p.Slots), strconv.Itoa(p.Source), strconv.Itoa(p.Target),
			strconv.FormatInt(p.Counters, 10), strconv.FormatInt(p.Edges, 10), humanize.IBytes(uint64(max(p.Bytes, 0))),
		})
	}
	return cli.PrintTable(w, table)
}

// moved is a finished move in JSON.
type moved struct {
	Slots     string `json:"slots"`
	Source    int    `json:"source"`
	Target    int    `json:"target"`
	Version   int64  `json:"version"`
	Edges     int64  `json:"edges"`
	Events    int64  `json:"events"`
	Records   int64  `json:"records"`
	Rewritten int64  `json:"rewritten"`
	Counters  int64  `json:"verified_counters"`
	Registers int64  `json:"verified_edges"`
	Rechecked int64  `json:"verified_while_frozen"`
	Frozen    string `json:"frozen"`
}

func printDone(w io.Writer, o slotsOptions, done []slots.Report, failed error) error {
	rows := make([]moved, len(done))
	for i, r := range done {
		rows[i] = moved{
			Slots: r.Slots, Source: r.Source, Target: r.Target, Version: r.Version, Edges: r.Edges, Events: r.Events, Records: r.Records,
			Rewritten: r.Rewritten, Counters: r.Counters, Registers: r.Registers, Rechecked: r.Rechecked,
			Frozen: r.Frozen.Round(time.Millisecond).String(),
		}
	}
	if o.Output == cli.JSON {
		return json.NewEncoder(w).Encode(rows)
	}
	if len(rows) == 0 {
		if failed == nil {
			_, err := fmt.Fprintln(w, "nothing to move: the database has these slots")
			return err
		}
		return nil
	}
	table := [][]string{{"SLOTS", "FROM", "TO", "EDGES", "EVENTS", "FROM THE LOG", "EQUAL COUNTERS", "EQUAL EDGES", "STOOD STILL"}}
	for _, r := range rows {
		table = append(table, []string{
			short(r.Slots), strconv.Itoa(r.Source), strconv.Itoa(r.Target), strconv.FormatInt(r.Edges, 10), strconv.FormatInt(r.Events, 10),
			strconv.FormatInt(r.Records, 10), strconv.FormatInt(r.Counters, 10), strconv.FormatInt(r.Registers, 10), r.Frozen,
		})
	}
	err := cli.PrintTable(w, table)
	_, e := fmt.Fprintln(w, "\nthe old copies take up space until `likectl slots clean` removes them")
	return errors.Join(err, e)
}

func abortMove(ctx context.Context, w io.Writer, m *slots.Mover, o slotsOptions) error {
	items, _, _ := slots.CatalogOf(m.Databases).Newest(ctx) // ignore the error: if a database is down, Abort fails too
	r, err := m.Abort(ctx)
	if err != nil {
		return err
	}
	if o.Output == cli.JSON {
		return json.NewEncoder(w).Encode(r)
	}
	if r == nil && items.Move != 0 {
		_, err = fmt.Fprintln(w, "the move of items and text ids has ended, and nothing was lost; `likectl slots list` shows where they are")
		return err
	}
	if r == nil {
		_, err = fmt.Fprintln(w, "no move is under way")
		return err
	}
	_, err = fmt.Fprintf(w, "given up: slots %s of database %d to %d, in phase %s\n", short(r.Slots), r.Source, r.Target, r.Phase)
	return err
}

// cleaned is a cleanup's result in JSON.
type cleaned struct {
	Database int    `json:"database"`
	Place    string `json:"place"`
	Slots    string `json:"slots"`
	Rows     int64  `json:"rows"`
}

func printCleaned(w io.Writer, o slotsOptions, names []string, all []slots.Cleaned) error {
	rows := make([]cleaned, len(all))
	table := make([][]string, 0, 1+len(all))
	table = append(table, []string{"DATABASE", "PLACE", "NOT ITS SLOTS", "ROWS REMOVED"})
	for i, c := range all {
		rows[i] = cleaned{c.Database, names[c.Database], c.Slots, c.Rows}
		n := strconv.FormatInt(c.Rows, 10)
		if o.DryRun {
			n = "-"
		}
		table = append(table, []string{strconv.Itoa(c.Database), names[c.Database], short(c.Slots), n})
	}
	if o.Output == cli.JSON {
		return json.NewEncoder(w).Encode(rows)
	}
	if len(rows) == 0 {
		return nil
	}
	return cli.PrintTable(w, table)
}
