// Package profile records in a store the settings that decide what is stored and who may see it, and checks a process's
// settings against the store. It links no database driver and does not depend on pkg/config.
package profile

import (
	"context"
	"encoding/json"
	"maps"

	"likectl/pkg/ids"
	"likectl/pkg/store/sqlstore/tables"
)

// Profile holds the settings that a store's servers use.
type Profile struct {
	// Tier is 0 until a server has written the profile.
	Tier  int    `json:"tier"`
	Topic string `json:"topic,omitempty"`
	// Regions lists the region names, starting with the home region.
	Regions  []string `json:"regions,omitempty"`
	IDs      ids.Text `json:"text_ids"`
	Counters Counters `json:"counters,omitempty"`
	Policy   Policy   `json:"-"`
	// Features is nil until an API server has recorded them.
	Features *Features `json:"-"`
	Guards   Guards    `json:"-"`
}

// noteNames names the notes that hold [Profile.parts]. There are several, because an instance of an earlier
// release rewrites a note without the fields that it does not know.
var noteNames = [...]string{"policy", "profile", "features", "guards"}

func (p *Profile) parts() [len(noteNames)]any { return [...]any{&p.Policy, p, &p.Features, &p.Guards} }

func (p *Profile) encode() (notes [len(noteNames)]string) {
	for i, part := range p.parts() {
		text, _ := json.Marshal(part) // plain data
		notes[i] = string(text)
	}
	return notes
}

func readNotes(ctx context.Context, db tables.Store) (p Profile, err error) {
	for i, part := range p.parts() {
		text, err := db.Note(ctx, noteNames[i])
		if err == nil && text != "" {
			err = json.Unmarshal([]byte(text), part)
		}
		if err != nil {
			return p, err
		}
	}
	return p, nil
}

// Read returns the profile stored in db, which must be the service's first database. Without one it returns the
// zero Profile. Counters have their current names, even if they were renamed after the profile was written.
func Read(ctx context.Context, db tables.Store) (Profile, error) {
	p, err := readNotes(ctx, db)
	if err != nil || len(p.Counters) == 0 {
		return p, err
	}
	names, err := tables.CounterNames(ctx, db)
	p.Counters = p.Counters.renamed(names)
	return p, err
}

// Edit writes the profile if edit changes it. Rules that edit removes are kept.
func Edit(ctx context.Context, db tables.Store, edit func(*Profile)) error {
	return Replace(ctx, db, func(p *Profile) {
		counters, policy := maps.Clone(p.Counters), p.Policy.Or(Policy{})
		edit(p)
		p.Counters, p.Policy = p.Counters.Or(counters), p.Policy.Or(policy)
	})
}

// Replace is like [Edit], but may remove rules.
func Replace(ctx context.Context, db tables.Store, edit func(*Profile)) error {
	p, err := readNotes(ctx, db)
	if err != nil {
		return err
	}
	before := p.encode()
	edit(&p)
	for i, after := range p.encode() {
		if err == nil && after != before[i] {
			err = db.SetNote(ctx, noteNames[i], after)
		}
	}
	return err
}
