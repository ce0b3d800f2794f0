package changes

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
)

// handover decides which tier's entries enter the feed during a migration between tiers 3 and 4. At that time both
// tiers apply every like and add it to the outbox, each at its own pace, but the feed must get each like only once.
//
// The feed takes the old tier's entries until that tier closes. The migration controls the switch with three marker
// rows in the outbox. After each of the first two, it waits until the tiers have caught up with each other.
//
// After the first marker, HoldOld, the old tier's entries are also saved in tables.HeldChanges. After the second,
// HoldBoth, the new tier's entries are saved there too. The third, UseSQL or UseRegisters, switches the feed to the new
// tier. At that point the feed receives the saved writes that only the new tier has applied.
type handover struct {
	// Registers is true if the feed takes tier 4's entries.
	Registers bool
	// Holding is the latest HoldOld or HoldBoth marker read from the outbox. Held is the number of rows saved in
	// tables.HeldChanges.
	Holding outbox.Kind
	Held    int64
}

func (h *handover) counts(k outbox.Kind) bool { return h.Registers == (k == outbox.Registers) }

// admit decodes outbox rows from database n, and returns the entries that belong in the feed. It also reports
// whether an edge was deleted by hand.
func (h *handover) admit(ctx context.Context, f *Feed, n int, rows []outbox.Row, edit *outbox.Edit) (admitted []outbox.Entry, byHand bool, err error) {
	held := outbox.Range{Table: tables.HeldChanges, From: int64(n)<<48 + 1, To: int64(n)<<48 + h.Held}
	for _, row := range rows {
		kind, entries, deleted, err := f.decode(ctx, n, row)
		if err != nil {
			return nil, false, err
		}
		switch byHand = byHand || deleted; kind {
		case outbox.Barrier:
		case outbox.HoldOld, outbox.HoldBoth:
			h.Holding = max(h.Holding, kind)
		case outbox.UseSQL, outbox.UseRegisters:
			if kind != outbox.Use(h.Registers) {
				var all []outbox.Row
				if err := outbox.Walk(ctx, f.Databases[0], held, func(r outbox.Row) error { all = append(all, r); return nil }); err != nil {
					return nil, false, err
				}
				admitted = append(admitted, h.missed(append(all, edit.Put...), f.Hasher())...)
			}
			edit.Delete, edit.Put = append(edit.Delete, held), nil
			*h, held.To = handover{Registers: kind == outbox.UseRegisters}, 0
		default:
			if h.Holding == outbox.HoldBoth || h.Holding == outbox.HoldOld && h.counts(kind) {
				edit.Put = append(edit.Put, outbox.Row{Table: held.Table, ID: held.From + h.Held, Data: row.Data})
				h.Held++
			}
			// Accept views and other tally events from either tier. The tiers share the tables that deduplicate events,
			// so only one tier reports each event. Repairs are harmless if repeated.
			admitted = append(admitted, slices.DeleteFunc(entries, func(e outbox.Entry) bool { return !h.counts(kind) && !e.Counter.IsTally() && !e.Repaired() })...)
		}
	}
	return admitted, byHand, nil
}

// missed returns the entries in the given rows that only the migration's new tier has applied. It skips an entry if
// the old tier has an equal or later entry for the same edge.
func (h *handover) missed(held []outbox.Row, hash func(outbox.Entry) uint64) (missed []outbox.Entry) {
	last := map[uint64]outbox.Entry{} // by the hash of the edge, since some of its entries may be anonymized
	var candidates []outbox.Entry
	for _, row := range held {
		kind, entries := outbox.Decode(row.Data)
		for _, e := range entries {
			if h.counts(kind) {
				last[hash(e)] = e
			} else if !e.Counter.IsTally() {
				candidates = append(candidates, e)
			}
		}
	}
	for _, e := range candidates {
		if old, ok := last[hash(e)]; ok {
			if _, newer := (likes.Register{Liked: old.After.Liked(), Clock: old.Clock}).Replay(e.After.Liked(), e.Clock, e.After.Time()); !newer {
				continue
			}
			e.Before, e.Ordinal = old.After, outbox.LaterWrite
		}
		last[hash(e)], missed = e, append(missed, e)
	}
	return missed
}
