package preload

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/internal/records"
	"likectl/pkg/likes"
)

// Find looks each item up once, and loads what is missing. The returned context carries the items' records in page, for
// the guard and the service. Find replaces the handles in items by the keys that it knows, and adds those to texts.
func (l *Loader) Find(
	ctx context.Context, page *records.Page, texts *ids.Known, viewer likes.UserID, items []likes.Item, counters []likes.Counter,
) context.Context {
	if l == nil {
		return ctx
	}
	f := finder{Loader: l, page: page, items: items, texts: texts, counted: len(counters) > 0}
	page.Begin(l.cfg.Records, len(items))
	ctx = records.With(ctx, page)
	if len(items) < minItems {
		counters = nil
	}
	viewer = f.locate(viewer)
	if len(items) < minItems && f.names == nil {
		return ctx // the guard needs only one statement too
	}
	if f.wantCold(ctx, viewer, counters); len(f.wants) > 0 && l.usable() && l.reads.Read(ctx, f.wants, make([]struct{}, len(f.wants))) == nil {
		for _, i := range f.cold {
			page.Copy(&page.Entries[i], f.counted)
		}
		f.confirm(f.unconfirmed)
	}
	return ctx // after an error the usual path tries again, and reports it
}

// finder holds the state of one call of Find.
type finder struct {
	*Loader
	page    *records.Page
	items   []likes.Item
	texts   *ids.Known
	counted bool
	// names has the normalized text ids of the items, if they have any.
	names []string
	// unconfirmed are the items whose keys are only likely, absent those that are known to have none, and cold those to read.
	unconfirmed, absent, cold []int
	wants                     []want
}

// locate copies the items' records, and returns the viewer's likely key.
func (f *finder) locate(viewer likes.UserID) likes.UserID {
	for i, item := range f.items {
		f.page.Entries[i].Item = item
		if f.cfg.Names != nil && item.ID >= ids.FirstHandle && f.texts[ids.Items][int64(item.ID)] != "" {
			if f.names == nil {
				f.names = make([]string, 0, len(f.items))
			}
			f.names = append(f.names, f.cfg.Text.Normalize(f.texts[ids.Items][int64(item.ID)]))
		}
	}
	if len(f.names) == 0 || len(f.names) < len(f.items) {
		for i := range f.page.Entries {
			f.page.Copy(&f.page.Entries[i], f.counted)
		}
	} else {
		var doubtful []int
		f.cfg.Names.Locate(f.page, f.names, f.counted, func(i int) { doubtful = append(doubtful, i) })
		for i := range f.items {
			if len(doubtful) == 0 || !slices.Contains(doubtful, i) {
				f.resolve(i)
			}
		}
		f.confirm(doubtful)
	}
	if f.cfg.Names != nil && f.texts[ids.Users][int64(viewer)] != "" {
		name := ids.Name{Kind: ids.Users, Text: f.cfg.Text.Normalize(f.texts[ids.Users][int64(viewer)])}
		f.cfg.Names.Peek([]ids.Name{name}, func(_ int, key int64, cold bool) {
			if viewer = likes.UserID(key); cold {
				f.wants = append(f.wants, want{name: name})
			}
		})
	}
	return viewer
}

// resolve replaces an item's handle by its key.
func (f *finder) resolve(i int) {
	known, key := f.texts[ids.Items], f.page.Entries[i].Item.ID
	known[int64(key)], f.items[i].ID = known[int64(f.items[i].ID)], key
}

// confirm asks the dictionary about the items whose records do not confirm their keys.
func (f *finder) confirm(doubtful []int) {
	if len(doubtful) == 0 {
		return
	}
	names := make([]ids.Name, len(doubtful))
	for n, i := range doubtful {
		names[n] = ids.Name{Kind: ids.Items, Text: f.names[i]}
	}
	f.unconfirmed, f.absent = nil, slices.Clone(doubtful)
	f.cfg.Names.Peek(names, func(n int, key int64, cold bool) {
		i := doubtful[n]
		if e := &f.page.Entries[i]; e.Item.ID != likes.ItemID(key) { // another text has the likely key
			e.Item.ID = likes.ItemID(key)
			f.page.Copy(e, f.counted)
		}
		if f.absent[n] = -1; cold {
			f.unconfirmed = append(f.unconfirmed, i)
		} else {
			f.resolve(i)
		}
	})
}

// wantCold lists what has to be read. Of a record that has expired, or has only some parts, that is all parts.
func (f *finder) wantCold(ctx context.Context, viewer likes.UserID, counters []likes.Counter) {
	keys := make([]likes.Item, 0, len(f.items))
	for i := range f.page.Entries {
		if !slices.Contains(f.absent, i) {
			keys = append(keys, f.page.Entries[i].Item)
		}
	}
	rows, counts := f.cfg.Guard.ColdIn(ctx, viewer, keys), f.coldCounts(ctx, counters, keys)
	for i := range f.page.Entries {
		e := &f.page.Entries[i]
		w := want{item: e.Item, facts: slices.Contains(rows.Items, e.Item), counts: slices.Contains(counts, e.Item)}
		named, expired := slices.Contains(f.unconfirmed, i), f.page.Expired(e)
		if !named && !w.facts && !w.counts && !expired || slices.Contains(f.absent, i) {
			continue
		}
		if w.whole = expired || !e.Loaded(); expired {
			w.facts, w.counts = w.facts || e.Facts.Cached, w.counts || e.Counts.Seen != 0 && len(counters) > 0
		}
		if len(f.names) == len(f.items) && (named || w.whole) {
			w.name = ids.Name{Kind: ids.Items, Text: f.names[i]}
		}
		f.wants, f.cold = append(f.wants, w), append(f.cold, i)
	}
	for i := 0; i < len(counters) && len(f.cold) > 0; i++ {
		f.wants = append(f.wants, want{counter: counters[i]})
	}
	if len(rows.BlocksOf) > 0 {
		f.wants = append(f.wants, want{blocks: viewer})
	}
	if len(rows.FollowsOf) > 0 && len(f.wants) > 0 && f.counted { // most requests do not need them
		f.wants = append(f.wants, want{follows: viewer})
	}
}

func (l *Loader) coldCounts(ctx context.Context, counters []likes.Counter, items []likes.Item) []likes.Item {
	if l.cfg.Counts == nil || len(counters) == 0 {
		return nil
	}
	if cached, ok := l.cfg.Counts.(Cached); ok {
		counts, generation := cached.Near()
		return counts.ColdIn(ctx, generation, counters, items)
	}
	return l.cfg.Counts.ColdItems(counters, items)
}

// usable reports whether the backends are up, and no statement has just failed.
func (l *Loader) usable() bool {
	failed := l.failed.Load()
	return (failed == nil || time.Since(*failed) > timeout) && l.cfg.Up()
}
