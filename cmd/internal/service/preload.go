package service

import (
	"likectl/pkg/access/visibility"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store/postgres"
)

// Records returns the table in which the tier keeps the text ids, visibility and counts of items.
func (a *Assembly) Records() *localcache.Records {
	if a.records == nil && a.Tier != nil {
		if cached, ok := a.Tier.Service.(preload.Counts); ok {
			counts, _ := cached.LocalCache()
			a.records = counts.Records()
		}
	}
	if a.records == nil {
		a.records = localcache.NewRecords(a.Config.Near.Items())
	}
	return a.records
}

// Preloader returns the loader of the API's pages. It returns nil for SQLite, where a statement costs no round trip.
func (a *Assembly) Preloader(guard *visibility.Guard) *preload.Loader {
	sources := a.Tier.Sources()
	if sources == nil {
		return nil
	}
	counts, _ := a.Tier.Service.(preload.Counts)
	return preload.New(preload.Config{
		Sources: sources, Home: a.Stores.HomeOf, Timeout: a.Config.HTTP.RequestTimeout, Journaled: func() bool { return allJournaled(a.Postgres) },
		Text: a.Codec.Text, Names: a.dictionary, Guard: guard, Counts: counts, Records: a.Records(), Log: a.log,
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
