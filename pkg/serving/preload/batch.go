package preload

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// batch reads the wants of some pages.
type batch struct {
	cfg        *Config
	wants      []Want
	statements []statement        // one for each database
	counts     store.PreloadQuery // the tier divides these among the databases
}

// statement is one database's part of a batch.
type statement struct {
	query store.PreloadQuery
	names []ids.Name
	answer

	keepNames func([]ids.Entry)
	keepRows  func([]visibility.Item, []visibility.Tie)
}

func (s *statement) empty() bool {
	q := &s.query
	return len(q.Names)+len(q.Items)+len(q.BlocksOf)+len(q.FollowsOf)+len(q.Counted) == 0
}

func (l *Loader) newBatch(wants []Want) *batch {
	b := &batch{cfg: &l.cfg, wants: wants, statements: make([]statement, len(l.cfg.Sources))}
	first := &b.statements[0].query
	asked := make(map[likes.Item]parts, len(wants))
	for i := range wants {
		w := &wants[i]
		b.addName(w)
		switch {
		case w.Item != likes.Item{}:
			asked[w.Item] = b.addItem(w, asked[w.Item])
		case w.BlocksOf != 0:
			first.BlocksOf = append(first.BlocksOf, w.BlocksOf)
		case w.FollowsOf != 0:
			first.FollowsOf = append(first.FollowsOf, w.FollowsOf)
		case w.Counter != 0 && !slices.Contains(b.counts.Counters, w.Counter):
			b.counts.Counters = append(b.counts.Counters, w.Counter)
		}
	}
	return b
}

func (b *batch) statementOf(item likes.Item) *statement {
	if b.cfg.Home == nil {
		return &b.statements[0]
	}
	return &b.statements[b.cfg.Home(item)]
}

func (b *batch) addName(w *Want) {
	switch {
	case w.Name.Text != "":
		key := b.cfg.Names.LikelyKey(w.Name)
		s := b.statementOf(tables.NameItem(key))
		s.names = append(s.names, w.Name)
	case w.renewName:
		key := int64(w.Item.ID)
		s := b.statementOf(tables.NameItem(key))
		s.query.Names = append(s.query.Names, key)
	}
}

// parts says which parts of an item a batch reads. Two pages may want different ones.
type parts struct{ facts, counts bool }

func (b *batch) addItem(w *Want, asked parts) parts {
	if w.Facts && !asked.facts {
		s := b.statementOf(w.Item)
		s.query.Items = append(s.query.Items, w.Item)
		asked.facts = true
	}
	if w.Counts && !asked.counts {
		b.counts.Counted = append(b.counts.Counted, &store.PreloadItem{Item: w.Item})
		asked.counts = true
	}
	return asked
}

// run runs the statements concurrently, and caches the primaries' rows.
func (b *batch) run(ctx context.Context, read func(Database, context.Context, store.PreloadQuery, time.Duration) answer) {
	// Each cache records its state before the statement, so that it notices changes during the statement.
	keepCounts := b.expectCounts()
	for n := range b.statements {
		b.expectRows(&b.statements[n])
	}
	began := time.Now()
	ask := func(n int) {
		if s := &b.statements[n]; !s.empty() {
			s.answer = read(b.cfg.Sources[n], ctx, s.query, b.cfg.Timeout)
		}
	}
	var others sync.WaitGroup
	for n := 1; n < len(b.statements); n++ {
		others.Go(func() { ask(n) })
	}
	ask(0)
	others.Wait()
	b.keep(keepCounts, began)
}

func (b *batch) expectCounts() (keep func()) {
	all := &b.counts
	if len(all.Counted) == 0 {
		return func() {}
	}
	for _, c := range all.Counted {
		c.Values = make([]store.CacheValue, len(all.Counters))
	}
	keep = b.cfg.Counts.ExpectCounts(all)
	for _, c := range all.Counted {
		q := &b.statements[0].query
		if len(b.statements) > 1 {
			q = &b.statements[c.Database].query
		}
		q.Counters, q.Topic, q.Striped = all.Counters, all.Topic, all.Striped
		q.Counted = append(q.Counted, c)
	}
	return keep
}

func (b *batch) expectRows(s *statement) {
	s.keepRows = b.cfg.Guard.Expect(&s.query.RowQuery)
	switch {
	case len(s.names) > 0:
		s.query.Names, s.keepNames = b.cfg.Names.Expect(s.names)
	case len(s.query.Names) > 0:
		s.keepNames = b.cfg.Names.ExpectRenewal()
	}
}

func (b *batch) keep(keepCounts func(), began time.Time) {
	for n := range b.statements {
		s := &b.statements[n]
		if s.err == nil {
			s.keepRows(s.rows.Items, s.rows.Ties)
			continue
		}
		for _, c := range s.query.Counted {
			c.Values = nil
		}
	}
	keepCounts()
	for n := range b.statements { // last, since a text id makes no record
		if s := &b.statements[n]; s.err == nil && s.keepNames != nil {
			s.keepNames(s.rows.Names)
		}
	}
	for i := range b.wants {
		if w := &b.wants[i]; w.Whole && b.statementOf(w.Item).err == nil {
			b.cfg.Records.Loaded(w.Item, began)
		}
	}
}

func (b *batch) outage() *Outage {
	o := new(Outage)
	for n := range b.statements {
		if s := &b.statements[n]; s.outage() {
			o.add(s, b.cfg.Guard)
		}
	}
	return o
}

func (o *Outage) add(s *statement, guard *visibility.Guard) {
	entries := map[int64]ids.Entry{}
	if s.replicated {
		o.Catalog.AddReplicated(guard, s.complete, s.query.RowQuery, s.rows.Items, s.rows.Ties)
		for _, e := range s.rows.Names {
			entries[e.Key] = e
		}
	} else {
		o.Catalog.AddFailed(s.query.RowQuery, s.err)
	}
	if o.Names == nil {
		o.Names = map[ids.Name]Replicated{}
	}
	for i, name := range s.names {
		o.Names[name] = Replicated{Entry: entries[s.query.Names[i]], Err: s.err, Answered: s.replicated}
	}
}
