package regionsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// Outdated reports whether a region has not yet copied the catalog of a newly promoted home region.
func Outdated(ctx context.Context, s *tier5.Stores) (bool, error) {
	t, err := s.Topology(ctx)
	if err != nil || t.Epoch == 0 || t.Home == s.Region {
		return false, err
	}
	var copied position
	err = readNote(ctx, s, positionNote, &copied)
	return err == nil && !copied.in(t), err
}

// attendedNote holds the epoch of the last promotion that reached a region while its catalog was usable.
const attendedNote = "attended"

// MissedPromotion reports whether a region was out of reach when the home region of t was promoted, and has not copied
// that region's catalog since.
func MissedPromotion(ctx context.Context, s *tier5.Stores, t tier5.Topology) (bool, error) {
	var copied position
	var attended int64
	err := errors.Join(readNote(ctx, s, positionNote, &copied), readNote(ctx, s, attendedNote, &attended))
	return t.Home != s.Region && attended < t.Epoch && !copied.in(t), err
}

// recordAttendance stores the epoch in the reachable regions, so that they go on serving through the promotion.
func (p Promotion) recordAttendance(ctx context.Context, epoch int64) error {
	for _, s := range p.Regions {
		missed, err := MissedPromotion(ctx, s, p.Topology)
		if err == nil && !missed && p.Execute {
			err = writeNote(ctx, s, attendedNote, epoch)
		}
		if err != nil {
			return fmt.Errorf("region %s: %w", s.Region, err)
		}
	}
	return nil
}

// Dropped describes the changes that a former home region had accepted and the new one never received. It names no
// users, because erasures do not change it.
type Dropped struct {
	Region string `json:"region"`
	Epoch  int64  `json:"epoch"`
	// Rows is the number of rows in each table. Items names up to 1000 of the items, as TYPE:ID.
	Rows  map[string]int `json:"rows"`
	Items []string       `json:"items"`
}

const droppedNote, maxDroppedItems = "dropped", 1000

// recordDropped saves a [Dropped] in a former home region, before its catalog is replaced.
func recordDropped(ctx context.Context, own, home *tier5.Stores, epoch int64) error {
	changed, err := uncopiedKeys(ctx, own, home.Region)
	if err != nil {
		return err
	}
	// A long transaction commits well after the time of its recent keys, which could then pass for copied.
	if err := renewKeys(ctx, own, changed); err != nil {
		return err
	}
	d := Dropped{Region: own.Region, Epoch: epoch, Rows: map[string]int{}, Items: []string{}}
	delete(changed, tables.TextIDs) // these are kept
	for t, all := range changed {
		for keys := range slices.Chunk(slices.Collect(maps.Keys(all)), tables.Page) {
			if err := d.addDifferent(ctx, own, home, t, keys); err != nil {
				return err
			}
		}
	}
	if len(d.Rows) == 0 {
		return nil
	}
	slices.Sort(d.Items)
	return writeNote(ctx, own, droppedNote, d)
}

func renewKeys(ctx context.Context, s *tier5.Stores, keys map[*tables.Table]map[tables.Row]bool) error {
	db, ok := s.Tables().(tables.Recent)
	if !ok {
		return nil
	}
	for t, all := range keys {
		for some := range slices.Chunk(slices.Collect(maps.Keys(all)), tables.Page) {
			if err := db.AddKeys(ctx, t, some); err != nil {
				return err
			}
		}
	}
	return nil
}

// uncopiedKeys returns the keys of the changed rows that a region has not copied from s.
func uncopiedKeys(ctx context.Context, s *tier5.Stores, region string) (map[*tables.Table]map[tables.Row]bool, error) {
	keys := map[*tables.Table]map[tables.Row]bool{}
	for after := int64(0); ; {
		changes, err := s.CatalogTables().Changes(ctx, tier5.FollowerName(region), after, tables.Page)
		if err != nil || len(changes) == 0 {
			return keys, err
		}
		for _, c := range changes {
			if keys[c.Table] == nil {
				keys[c.Table] = map[tables.Row]bool{}
			}
			keys[c.Table][c.Key], after = true, c.ID
		}
	}
}

func (d *Dropped) addDifferent(ctx context.Context, own, home *tier5.Stores, t *tables.Table, keys []tables.Row) error {
	ours, err1 := own.CatalogTables().Get(ctx, t, keys)
	theirs, err2 := home.CatalogTables().Get(ctx, t, keys)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	different := map[tables.Row]tables.Row{}
	for _, row := range slices.Concat(ours, theirs) {
		if key := t.Key(row); different[key] == row {
			delete(different, key)
		} else {
			different[key] = row
		}
	}
	for key := range different {
		if d.Rows[t.Name]++; t == tables.Items && len(d.Items) < maxDroppedItems {
			itemType, err1 := nameIn(ctx, own, tables.ItemTypes, key.N[0])
			id, err2 := nameIn(ctx, own, tables.TextIDs, key.N[1])
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			d.Items = append(d.Items, itemType+":"+id)
		}
	}
	return nil
}

// nameIn returns the name that a table has for a number, or else the number.
func nameIn(ctx context.Context, s *tier5.Stores, t *tables.Table, number int64) (string, error) {
	rows, err := s.CatalogTables().Get(ctx, t, []tables.Row{{N: [9]int64{number}}})
	if len(rows) == 0 {
		return fmt.Sprint(number), err
	}
	return rows[0].Bytes, err
}

// dropped returns the changes that the reachable regions have dropped since the last promotion.
func (p Promotion) dropped(ctx context.Context) (all []Dropped, err error) {
	for _, s := range p.Regions {
		var d Dropped
		if err := readNote(ctx, s, droppedNote, &d); err != nil {
			return nil, fmt.Errorf("region %s: %w", s.Region, err)
		}
		if len(d.Rows) > 0 && d.Epoch == p.Topology.Epoch {
			all = append(all, d)
		}
	}
	return all, nil
}
