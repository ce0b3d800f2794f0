package installation

import "likectl/pkg/moderation"

// Moderator returns the look-ups and retractions on the tier's stores.
func (t *Tier) Moderator() moderation.Moderator {
	feed := t.NewFeed()
	s := moderation.Stores{
		Edges: t.Store, Catalog: t.Catalog, Auditor: t.Auditor, IDs: t.Codec, Types: t.Types, StartingTotals: feed.StartingTotals,
		Apply: t.Apply, Erasure: t.Stores.Databases[0].Erasure, Merged: t.ItemMerges().Merged,
	}
	if t.Config.Lists.LatestLikers { // without the setting, OpenByTime would drop an embedded store's index
		s.ByTime = t.OpenByTime
	}
	return s
}
