package changes

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
)

// handover decides which tier's entries enter the feed during a migration, while tiers 3 and 4 both
// apply every like, each at its own pace.
//
// The feed takes the old tier's entries until that tier closes. Shortly before then, the migration writes two markers
// to the outbox. After each marker, it waits until the tiers have caught up with each other. From the HoldOld marker
// on, the old tier's entries are also saved in a side table. From HoldBoth on, the entries of both tiers are saved. At
// a final marker, the feed receives exactly those saved writes that the old tier never applied.
type handover struct {
	// Registers is true if the feed takes tier 4's entries.
	Registers bool
	// Holding is the latest HoldOld or HoldBoth marker read from the outbox. Held is the number of rows saved in
	// tables.HeldChanges.
	Holding outbox.Kind
	Held    int64
}

func (h *handover) counts(k outbox.Kind) bool { return h.Registers == (k == outbox.Registers) }

// admit decodes outbox rows from database n, and returns the entries that belong in the feed.
func (h *handover) admit(ctx context.Context, first Database, n int, rows []outbox.Row, edit *outbox.Edit) (admitted []outbox.Entry, err error) {
	held := outbox.Range{Table: tables.HeldChanges, From: int64(n)<<48 + 1, To: int64(n)<<48 + h.Held}
	for _, row := range rows {
		switch kind, entries := outbox.Decode(row.Data); kind {
		case outbox.Barrier:
		case outbox.HoldOld, outbox.HoldBoth:
			h.Holding = max(h.Holding, kind)
		case outbox.UseSQL, outbox.UseRegisters:
			if kind != outbox.Use(h.Registers) {
				var all []outbox.Row
				if err := outbox.Walk(ctx, first, held, func(r outbox.Row) error { all = append(all, r); return nil }); err != nil {
					return nil, err
				}
				admitted = append(admitted, h.missed(append(all, edit.Put...))...)
			}
			edit.Delete, edit.Put = append(edit.Delete, held), nil
			*h, held.To = handover{Registers: kind == outbox.UseRegisters}, 0
		default:
			if h.Holding == outbox.HoldBoth || h.Holding == outbox.HoldOld && h.counts(kind) {
				edit.Put = append(edit.Put, outbox.Row{Table: held.Table, ID: held.From + h.Held, Data: row.Data})
				h.Held++
			}
			// Admit tally entries from either tier. The tiers share the tally tables, so each event appears only once.
			admitted = append(admitted, slices.DeleteFunc(entries, func(e outbox.Entry) bool { return !h.counts(kind) && !e.Counter.IsTally() })...)
		}
	}
	return admitted, nil
}

// missed returns the entries in the given rows that only the migration's new tier has applied. It skips an entry if
// the old tier has an equal or later entry for the same edge.
func (h *handover) missed(held []outbox.Row) (missed []outbox.Entry) {
	last := map[likes.Edge]outbox.Entry{}
	var candidates []outbox.Entry
	for _, row := range held {
		kind, entries := outbox.Decode(row.Data)
		for _, e := range entries {
			if h.counts(kind) {
				last[e.Edge] = e
			} else if !e.Counter.IsTally() {
				candidates = append(candidates, e)
			}
		}
	}
	for _, e := range candidates {
		if old, ok := last[e.Edge]; ok {
			if _, newer := (likes.Register{Liked: old.After.Liked(), Clock: old.Clock}).Replay(e.After.Liked(), e.Clock, e.After.Time()); !newer {
				continue
			}
			e.Before = old.After
		}
		last[e.Edge], missed = e, append(missed, e)
	}
	return missed
}
