package installation

import (
	"slices"

	"likectl/pkg/ladder"
	"likectl/pkg/preload"
	"likectl/pkg/visibility"
)

// Preloader returns the loader of the API's pages. It returns nil for SQLite, where a statement costs no round trip.
func (t *Tier) Preloader(guard *visibility.Guard) *preload.Loader {
	source, ok := t.Stores.All.(preload.Source)
	if _, each := t.Stores.Databases[0].(preload.Source); !ok || !each {
		return nil
	}
	counts, _ := t.Service.(preload.Counts)
	return preload.New(preload.Config{
		Source: source, Text: t.Codec.Text, Names: t.dictionary, Guard: guard, Counts: counts, Databases: len(t.Stores.Databases), Log: t.log,
		Up: func() bool { return !slices.ContainsFunc(t.Backends, func(b *ladder.Backend) bool { return !b.Up() }) },
	})
}
