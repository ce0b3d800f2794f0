package changes

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// handover decides which tier's entries enter the feed during a migration between tiers 3 and 4. Both tiers then apply
// every like and add it to the outbox, each at its own pace, but the feed must get each like only once.
//
// The feed takes the entries of one tier, the active tier. That is the old tier until it closes. If the new tier is ahead
// at that moment, the feed has already passed over some writes that the old tier will never report. To recover them,
// the handover holds the outbox rows from before the switch: it keeps copies of them in tables.HeldChanges.
//
// The migration controls this with three marker rows in the outbox. After each of the first two, it waits until the
// tiers have caught up with each other.
//
//  1. HoldOld starts holding the old tier's rows.
//  2. HoldBoth starts holding the new tier's rows too.
//  3. UseSQL or UseRegisters makes the new tier active. The feed receives the held writes that only the new tier has
//     applied, and the held rows are deleted.
//
// Each database has its own handover, which is saved with the sequencer's state.
type handover struct {
	// Registers is true if tier 4 is the active tier.
	Registers bool
	// Holding is the furthest of the markers HoldOld and HoldBoth that has been read, or 0 if no rows are being held.
	Holding outbox.Kind
	// Held is the number of held rows.
	Held int64
}

// admit decodes outbox rows from database n, and returns the entries that belong in the feed. It also reports whether an
// edge was deleted by hand. It adds its changes of tables.HeldChanges to edit, which must be empty at the call.
func (h *handover) admit(
	ctx context.Context, f *Feed, n int, rows []outbox.Row, edit *outbox.Edit,
) (admitted []outbox.Entry, byHand bool, err error) {
	// The rows that earlier calls held are stored. Those that this call holds are only in edit.Put.
	stored := h.heldRange(n)

	for _, row := range rows {
		kind, entries, deleted, err := f.decode(ctx, n, row)
		if err != nil {
			return nil, false, err
		}
		byHand = byHand || deleted

		switch kind {
		case outbox.Barrier: // has no entries; see [outbox.Drain]
		case outbox.HoldOld, outbox.HoldBoth:
			h.Holding = max(h.Holding, kind)
		case outbox.UseSQL, outbox.UseRegisters:
			missed, err := h.finish(ctx, f, kind, stored, edit)
			if err != nil {
				return nil, false, err
			}
			admitted = append(admitted, missed...)
			stored.To = 0 // empties the range, since edit now deletes those rows
		default: // the writes of one tier
			if h.shouldHold(kind) {
				edit.Put = append(edit.Put, outbox.Row{Table: stored.Table, ID: stored.From + h.Held, Data: row.Data})
				h.Held++
			}
			if !h.fromActiveTier(kind) {
				entries = slices.DeleteFunc(entries, needsActiveTier)
			}
			admitted = append(admitted, entries...)
		}
	}
	return admitted, byHand, nil
}

// heldRange returns the range of database n's held rows. All databases' rows are in one table of the first database,
// so the top 16 bits of an id are the database's number.
func (h *handover) heldRange(n int) outbox.Range {
	base := int64(n) << 48
	return outbox.Range{Table: tables.HeldChanges, From: base + 1, To: base + h.Held}
}

// fromActiveTier reports whether a row of writes with this kind comes from the active tier.
func (h *handover) fromActiveTier(kind outbox.Kind) bool {
	return h.Registers == (kind == outbox.Registers)
}

// shouldHold reports whether a row of writes with this kind must be held.
func (h *handover) shouldHold(kind outbox.Kind) bool {
	return h.Holding == outbox.HoldBoth || (h.Holding == outbox.HoldOld && h.fromActiveTier(kind))
}

// needsActiveTier reports whether the feed takes an entry only from the active tier. Views and other tally events come
// from either tier: both use the same tables to deduplicate events, so only one reports each event. Repairs also come
// from either tier, because they are harmless if repeated.
func needsActiveTier(e outbox.Entry) bool { return !e.Counter.IsTally() && !e.Repaired() }

// finish activates the tier that a UseSQL or UseRegisters marker names, and drops the held rows. If the active tier
// changes, it returns the writes that the feed has missed.
func (h *handover) finish(
	ctx context.Context, f *Feed, marker outbox.Kind, stored outbox.Range, edit *outbox.Edit,
) (missed []outbox.Entry, err error) {
	if marker != outbox.Use(h.Registers) {
		var held []outbox.Row
		err := outbox.Walk(ctx, f.Databases[0], stored, func(r outbox.Row) error {
			held = append(held, r)
			return nil
		})
		if err != nil {
			return nil, err
		}
		held = append(held, edit.Put...)
		missed = h.missedWrites(held, f.Hasher())
	}

	edit.Delete = append(edit.Delete, stored)
	edit.Put = nil
	*h = handover{Registers: marker == outbox.UseRegisters}
	return missed, nil
}

// missedWrites returns the writes in the held rows that only the new tier has applied. The old tier must still be active.
func (h *handover) missedWrites(held []outbox.Row, hash func(outbox.Entry) uint64) (missed []outbox.Entry) {
	// Find the feed's last entry for each edge, and the new tier's writes. An edge is identified by its hash, because some
	// of its entries may be anonymized.
	lastInFeed := map[uint64]outbox.Entry{}
	var candidates []outbox.Entry
	for _, row := range held {
		kind, entries := outbox.Decode(row.Data)
		for _, e := range entries {
			if h.fromActiveTier(kind) {
				lastInFeed[hash(e)] = e
			} else if !e.Counter.IsTally() {
				candidates = append(candidates, e)
			}
		}
	}

	// Keep the writes that are newer than the feed's last entry, and make each continue from that entry's state.
	for _, e := range candidates {
		edge := hash(e)
		if last, ok := lastInFeed[edge]; ok {
			if !supersedes(e, last) {
				continue
			}
			e.Before = last.After
			e.Ordinal = outbox.LaterWrite
		}
		lastInFeed[edge] = e
		missed = append(missed, e)
	}
	return missed
}

// supersedes reports whether e wins over another write to the same edge, by the rule of [likes.Register.Replay].
func supersedes(e, other outbox.Entry) bool {
	register := likes.Register{Liked: other.After.Liked(), Clock: other.Clock}
	_, won := register.Replay(e.After.Liked(), e.Clock, e.After.Time())
	return won
}
