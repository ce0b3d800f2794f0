package installation

import (
	"slices"

	"likectl/pkg/ladder"
	"likectl/pkg/near"
	"likectl/pkg/preload"
	"likectl/pkg/visibility"
)

// Records returns the table in which the tier keeps the text ids, visibility and counts of items.
func (t *Tier) Records() *near.Records {
	if t.records == nil && t.Tier != nil {
		if cached, ok := t.Service.(preload.Cached); ok {
			counts, _ := cached.Near()
			t.records = counts.Records()
		}
	}
	if t.records == nil {
		t.records = near.NewRecords(t.Config.Near.Items())
	}
	return t.records
}

// Preloader returns the loader of the API's pages. It returns nil for SQLite, where a statement costs no round trip.
func (t *Tier) Preloader(guard *visibility.Guard) *preload.Loader {
	source, ok := t.Stores.All.(preload.Source)
	if _, each := t.Stores.Databases[0].(preload.Source); !ok || !each {
		return nil
	}
	counts, _ := t.Service.(preload.Counts)
	return preload.New(preload.Config{
		Source: source, Text: t.Codec.Text, Names: t.dictionary, Guard: guard, Counts: counts, Records: t.Records(),
		Databases: len(t.Stores.Databases), Log: t.log,
		Up: func() bool { return !slices.ContainsFunc(t.Backends, func(b *ladder.Backend) bool { return !b.Up() }) },
	})
}
