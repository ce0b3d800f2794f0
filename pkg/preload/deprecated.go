package preload

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/internal/records"
	"likectl/pkg/likes"
)

// Page loads what the caches lack for a viewer's page. Text ids are given as handles, which texts resolves.
//
// Deprecated: set httpapi.Config.Preload, and the API loads its pages.
func (l *Loader) Page(ctx context.Context, texts *ids.Known, viewer likes.UserID, items []likes.Item, counters []likes.Counter) {
	if l == nil {
		return
	}

	// Replace the handles with the keys that are cached, and ask for those that may be outdated.
	var wants []Want
	keyOf := func(kind ids.Kind, id int64) int64 {
		name, known := l.recall(texts, kind, id)
		if known.Key != 0 && !known.Current {
			wants = append(wants, Want{Name: name})
		}
		return cmp.Or(known.Key, id)
	}
	keys := slices.Clone(items)
	for i := range keys {
		keys[i].ID = likes.ItemID(keyOf(ids.Items, int64(keys[i].ID)))
	}
	viewer = likes.UserID(keyOf(ids.Users, int64(viewer)))

	check := l.cfg.Guard.Begin(nil)
	if blocks, _ := check.LacksTies(viewer); blocks {
		wants = append(wants, Want{BlocksOf: viewer}, Want{FollowsOf: viewer})
	}
	for _, item := range keys {
		if check.LacksItem(item) {
			wants = append(wants, Want{Item: item, Facts: true})
		}
	}

	if l.cfg.Counts != nil {
		for _, item := range l.cfg.Counts.ColdItems(counters, keys) {
			wants = append(wants, Want{Item: item, Counts: true})
		}
	}
	for _, counter := range counters {
		wants = append(wants, Want{Counter: counter})
	}

	l.Load(ctx, wants)
}

// Find is like Page. It also replaces the handles in items by the keys that it knows, and adds those to texts.
//
// Deprecated: set httpapi.Config.Preload, and the API loads its pages.
func (l *Loader) Find(
	ctx context.Context, _ *records.Page, texts *ids.Known, viewer likes.UserID, items []likes.Item, counters []likes.Counter,
) context.Context {
	l.Page(ctx, texts, viewer, items, counters)
	for i, item := range items {
		if _, known := l.recall(texts, ids.Items, int64(item.ID)); known.Found && known.Current {
			texts[ids.Items][known.Key] = texts[ids.Items][int64(item.ID)]
			items[i].ID = likes.ItemID(known.Key)
		}
	}
	return ctx
}

func (l *Loader) recall(texts *ids.Known, kind ids.Kind, id int64) (ids.Name, ids.Recalled) {
	if l == nil || l.cfg.Names == nil || texts[kind][id] == "" {
		return ids.Name{}, ids.Recalled{}
	}
	name := ids.Name{Kind: kind, Text: l.cfg.Text.Normalize(texts[kind][id])}
	return name, l.cfg.Names.Recall(name, ids.Cached)
}
