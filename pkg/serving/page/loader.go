// Package page reads what one viewer may know about some items: for feeds, counts, has_liked and the checks of a like.
// [Loader.Read] has the steps. Each item succeeds or fails by itself, so an outage costs a page only what no source knows.
package page

import (
	"cmp"
	"context"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/preload"
)

// Config holds a loader's dependencies. Guard, Records and Adjust may be nil.
type Config struct {
	Service likes.Service
	IDs     ids.Codec
	Guard   *visibility.Guard
	// Records reads all that a page lacks at once. Without it, as on SQLite, each step reads its own part.
	Records *preload.Loader
	// Adjust completes the counts of one counter after they are read.
	Adjust func(ctx context.Context, counter likes.Counter, items []likes.Item, counts []likes.Count)
}

// Loader reads pages. It is safe for concurrent use.
type Loader struct {
	cfg     Config
	service likes.PageReader
	// These are the caches that cfg.Records fills.
	table  *records.Table
	names  *ids.Dictionary
	counts preload.Counts
}

// New returns a loader.
func New(cfg Config) *Loader {
	l := &Loader{cfg: cfg, service: likes.Pages(cfg.Service)}
	if cfg.Records != nil {
		caches := cfg.Records.Config()
		l.table = caches.Records
		l.names = caches.Names
		l.counts = caches.Counts
	}
	return l
}

// Read answers a request in p.
func (l *Loader) Read(ctx context.Context, p *Page, r Request) {
	l.begin(p, r)
	// Copy each item's record, and note what it lacks.
	wants := l.lookUp(p)
	// Read that from the primary, or else from its replica.
	outage := l.load(ctx, p, wants)
	// Settle the key of each text id, by those rows or else by what was last known.
	l.resolve(ctx, p, outage)
	// Decide in the same way what the viewer may see.
	l.decide(ctx, p, outage)
	// The tier supplies the counts and the viewer's own reactions, from its caches or else from the same sources.
	service := l.serviceFor(p)
	l.readCounts(ctx, p, service)
	l.readOwn(ctx, p, service)
}

// Resolve takes only the steps of Read that settle the keys of text ids.
func (l *Loader) Resolve(ctx context.Context, p *Page, r Request) {
	l.begin(p, r)
	outage := l.load(ctx, p, l.lookUp(p))
	l.resolve(ctx, p, outage)
}

// load reads what the records lack, and copies them again.
func (l *Loader) load(ctx context.Context, p *Page, wants []preload.Want) preload.Outage {
	if len(wants) == 0 {
		return preload.Outage{}
	}
	outage := l.cfg.Records.Load(ctx, wants)
	for i := range p.Items {
		if p.Items[i].cold {
			p.copies.Copy(&p.copies.Entries[i], p.counted())
		}
	}
	return outage
}

func (l *Loader) decide(ctx context.Context, p *Page, outage preload.Outage) {
	decisions, errs := p.check.Decide(ctx, l.viewerOf(p), p.keys, outage.Catalog)
	for i := range p.Items {
		item := &p.Items[i]
		item.Decision = decisions.At(i)
		if errs != nil {
			item.Undecided = errs[i]
		}
		item.Err = cmp.Or(item.ID.Err, item.Undecided)
		if item.Err == nil && !item.Visible {
			item.Err = likes.ErrNotFound
		}
		p.markIfStale(item.Stale, item.Err)
	}
}

func (l *Loader) viewerOf(p *Page) visibility.Viewer {
	v := visibility.Viewer{ID: likes.UserID(p.Viewer.key), Unresolved: p.Viewer.Err}
	if v.Unresolved != nil && l.names != nil {
		for _, key := range l.names.PossibleKeys(p.Viewer.name) {
			v.PossibleKeys = append(v.PossibleKeys, likes.UserID(key))
		}
	}
	return v
}
