package service

import "likectl/pkg/jobs/moderation"

// Moderator returns the look-ups and retractions on the tier's stores.
func (t *Tier) Moderator() moderation.Moderator {
	lists := t.NewLists(t.NewFeed())
	s := moderation.Stores{
		Edges: t.Store, Catalog: t.Catalog, Auditor: t.Auditor, IDs: t.Codec, Types: t.Types, StartingTotals: lists.Feed.StartingTotals,
		Apply: t.Apply, Erasure: t.Stores.Databases[0].Erasure, Merged: t.ItemMerges().Merged, Topic: lists.Topic,
	}
	if Ranks(t.Config) {
		s.History = lists.History
	}
	if t.Config.Lists.LatestLikers { // without the setting, OpenByTime would drop an embedded store's index
		s.ByTime = t.OpenByTime
	}
	return s
}
