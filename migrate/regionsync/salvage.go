package regionsync

import (
	"cmp"
	"context"
	"time"

	"likectl/pkg/store/sqlstore/tables"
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

	seen := map[*tables.Table]map[tables.Row]bool{} // a row can have several recent keys
	merge := func(b *tables.Batch, other, own *tables.Row) {
		t := b.Table
		keep := survivor(t, own, other, fresher)
		key := t.Key(*cmp.Or(own, other))
		if sameRow(keep, own) || seen[t][key] {
			return
		}
		if seen[t] == nil {
			seen[t] = map[tables.Row]bool{}
		}
		seen[t][key] = true
		b.Repair(keep, own)
	}

	return p.compare(ctx, from, merge, func(b tables.Batch) (err error) {
		b.Put, err = withoutErased(ctx, p.Home, b.Table, b.Put)
		changed := len(b.Put) + len(b.Delete)
		out.Rows += changed
		if err != nil || !p.Execute || changed == 0 {
			return err
		}
		return replicaOf(p.Home, p.Home, tier5.Topology{}).Write(ctx, b)
	})
}

// compare is [tables.Sync] from another region's catalog to the new home's. It reads only the recently written rows, if
// their keys can be trusted.
func (p Promotion) compare(ctx context.Context, from *tier5.Stores, differ differFunc, write func(tables.Batch) error) error {
	recent, err := newRecentPass(ctx, from, p.Home)
	if err != nil {
		return err
	}
	if recent != nil {
		return recent.run(ctx, differ, write)
	}
	if err := p.announceFullPass(ctx, from); err != nil {
		return err
	}
	for _, t := range followedTables() {
		if _, err := tables.Sync(ctx, t.Pages(from.CatalogTables(), nil, tables.Page), t.Pages(p.Home.CatalogTables(), nil, tables.Page), t, differ, write); err != nil {
			return err
		}
	}
	return nil
}

// announceFullPass warns of a comparison of all rows, unless that is short. It estimates the time from one page.
func (p Promotion) announceFullPass(ctx context.Context, from *tier5.Stores) error {
	const fewPages = 10
	rows, err := catalogCopier(p.Home, from, tier5.Topology{}).Estimate(ctx)
	if err != nil || p.Log == nil || rows < fewPages*tables.Page {
		return err
	}
	began := time.Now()
	for _, s := range []*tier5.Stores{from, p.Home} {
		if _, err := s.CatalogTables().Scan(ctx, tables.Items, nil, tables.Page); err != nil {
			return err
		}
	}
	takes := time.Since(began) * time.Duration(rows/tables.Page)
	p.Log.Warn("the keys of recent changes are incomplete, so all rows are compared", "region", from.Region, "rows", rows, "takes", takes.Round(time.Second))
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
