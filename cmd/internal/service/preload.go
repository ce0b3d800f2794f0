package service

import (
	"likectl/pkg/access/visibility"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store/postgres"
)

// Records returns the table in which the tier keeps the text ids, visibility and counts of items.
func (t *Tier) Records() *localcache.Records {
	if t.records == nil && t.Tier != nil {
		if cached, ok := t.Service.(preload.Counts); ok {
			counts, _ := cached.Near()
			t.records = counts.Records()
		}
	}
	if t.records == nil {
		t.records = localcache.NewRecords(t.Config.Near.Items())
	}
	return t.records
}

// Preloader returns the loader of the API's pages. It returns nil for SQLite, where a statement costs no round trip.
func (t *Tier) Preloader(guard *visibility.Guard) *preload.Loader {
	sources := t.Sources()
	if sources == nil {
		return nil
	}
	counts, _ := t.Service.(preload.Counts)
	return preload.New(preload.Config{
		Sources: sources, Home: t.Stores.HomeOf, Timeout: t.Config.HTTP.RequestTimeout, Journaled: func() bool { return allJournaled(t.Postgres) },
		Text: t.Codec.Text, Names: t.dictionary, Guard: guard, Counts: counts, Records: t.Records(), Log: t.log,
	})
}

func allJournaled(all []*postgres.Store) bool {
	for _, db := range all {
		if !db.Journaled() {
			return false
		}
	}
	return true
}
