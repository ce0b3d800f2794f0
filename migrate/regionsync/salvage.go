package regionsync

import (
	"cmp"
	"context"

	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

// salvage recovers changes of the lost home region that reached the given region but not the new home.
func (p Promotion) salvage(ctx context.Context, from *tier5.Stores, out *Promoted) error {
	var theirs position
	if err := readNote(ctx, from, positionNote, &theirs); err != nil {
		return err
	}
	fresher := theirs.At.After(out.LostAfter)
	if fresher {
		out.LostAfter = theirs.At
	}
	for _, t := range followedTables() {
		merge := func(b *tables.Batch, other, own *tables.Row) {
			if keep := survivor(t, own, other, fresher); keep != own && (keep == nil || own == nil || *keep != *own) {
				b.Repair(keep, own)
			}
		}
		_, err := tables.Sync(ctx, t.Pages(from.CatalogTables(), nil, tables.Page), t.Pages(p.Home.CatalogTables(), nil, tables.Page), t, merge, func(b tables.Batch) (err error) {
			b.Put, err = withoutErased(ctx, p.Home, t, b.Put)
			changed := len(b.Put) + len(b.Delete)
			if out.Rows += changed; err != nil || !p.Execute || changed == 0 {
				return err
			}
			return replicaOf(p.Home, p.Home, tier5.Topology{}).Write(ctx, b)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// survivor chooses between two regions' versions of a row, where nil is a missing row. The more up-to-date
// region wins, but an access restriction from either region is kept.
func survivor(t *tables.Table, own, other *tables.Row, otherIsFresher bool) *tables.Row {
	newer, older := own, other
	if otherIsFresher {
		newer, older = other, own
	}
	switch {
	case t == tables.Follows: // a follow grants access, so an outdated one must not survive
		return newer
	case newer == nil || older == nil:
		return cmp.Or(newer, older)
	case t == tables.TextIDs && older.Bytes == "": // an empty text means that the id was erased
		return older
	case t == tables.Items:
		item := *newer
		for _, i := range tables.Map([]string{"level", "state", "hide_counts", "locked"}, t.Index) {
			item.N[i] = max(item.N[i], older.N[i])
		}
		return &item
	default:
		return newer
	}
}
