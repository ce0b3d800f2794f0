package service

import "likectl/pkg/jobs/moderation"

// Moderator returns the look-ups and retractions on the tier's stores.
func (a *Assembly) Moderator() moderation.Stores {
	lists := a.ChangeFeed().NewLists(a.ChangeFeed().NewFeed())
	s := moderation.Stores{
		Edges: a.Tier.Store, Catalog: a.Tier.Catalog, Auditor: a.Tier.Auditor, IDs: a.Codec, Types: a.Types, StartingTotals: lists.Feed.StartingTotals,
		Apply: a.Apply, Erasure: a.Stores.Databases[0].Erasure, Merged: a.ItemMerges().Merged, Topic: lists.Topic,
	}
	if Ranks(a.Config) {
		s.Top = lists.Read
		s.History = lists.History
	}
	return s
}
