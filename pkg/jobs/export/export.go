// Package export writes liked edges as CSV, JSON Lines or Parquet, in the form that
// package importer reads. An export that is imported into an empty store gives the same
// counts, edges and times, to the microsecond.
//
// An export can run during writes. Each page of edges is then a consistent snapshot, but the whole export is not;
// see [store.Walker]. When moving to a new store, stop writes before the final export. An unlike made after the
// export would not reach the new store.
package export

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Config selects the edges to export and the output format.
type Config struct {
	// Counter restricts the export to one counter. 0 means all.
	Counter likes.Counter
	// User restricts the export to one user. 0 means all.
	User   likes.UserID
	Format Format
	// Types provides the names of the item types. The export fails if it finds a type
	// without a name, since the file could not be imported.
	Types likes.ItemTypes
	// If Pseudonyms is not nil, user ids are replaced with pseudonyms.
	Pseudonyms *Pseudonyms
	IDs        ids.Codec
	// If SkipDeleted is not nil, the edges of the items that it finds deleted are left out.
	SkipDeleted store.DeletionReader
}

// Summary counts the exported edges.
type Summary struct {
	// Edges is the total number of rows written. ByCounter is the number for each counter.
	Edges     int64
	ByCounter map[likes.Counter]int64
}

// Export writes a store's edges to one output. Call Run only once.
type Export struct {
	walker   store.Walker
	config   Config
	out      sink
	rows     []row
	sum      Summary
	lost     lostIDs
	done     atomic.Int64
	estimate atomic.Int64
}

// New returns an export that is ready to run, or ErrInvalid.
func New(w store.Walker, out io.Writer, c Config) (*Export, error) {
	if c.User < 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "user %d", c.User)
	}
	if c.User != 0 && c.Pseudonyms != nil {
		return nil, likes.Errorf(likes.ErrInvalid, "an export of user %d alone hides nobody behind a pseudonym", c.User)
	}
	sink, err := newSink(out, c.Format, c.Pseudonyms != nil, c.IDs.Text)
	if err != nil {
		return nil, err
	}
	if c.Pseudonyms != nil {
		sink = newPseudonyms(sink, *c.Pseudonyms, maxSortRows)
	}
	return &Export{
		walker: w, config: c, out: sink,
		sum: Summary{ByCounter: make(map[likes.Counter]int64)},
	}, nil
}

// Progress returns the number of edges written so far, and an estimate of the total.
// The estimate is 0 if it is unknown. Progress may be called while the export runs.
func (e *Export) Progress() (done, estimate int64) { return e.done.Load(), e.estimate.Load() }

// Run writes all edges and returns their number. After an error other than [ErrLostIDs], the output is unusable.
func (e *Export) Run(ctx context.Context) (Summary, error) {
	run := e.walk
	if e.config.User > 0 {
		run = e.user
	}
	if err := run(ctx); err != nil {
		return e.sum, err
	}
	if err := e.out.close(); err != nil {
		return e.sum, writeError(err)
	}
	return e.sum, e.lost.err()
}

// walk writes the edges of all users, in the order of the primary key: counter,
// item type, item, user.
func (e *Export) walk(ctx context.Context) error {
	c := e.config.Counter
	// The estimate only serves the progress display, so ignore errors.
	if n, err := e.walker.EstimateEdges(ctx, c); err == nil {
		e.estimate.Store(n)
	}

	return store.ScanEdges(ctx, e.walker, c, 0, func(page []likes.Member) error { return e.write(ctx, page) })
}

// user exports the edges of the user in Config.User, one counter at a time.
func (e *Export) user(ctx context.Context) error {
	counters := e.config.Types.Counters.Sets()
	if e.config.Counter != 0 {
		counters = []likes.Counter{e.config.Counter}
	}
	for _, c := range counters {
		for after, more := (likes.Item{}), true; more; {
			var page []likes.Member
			err := retry.Do(ctx, func() (err error) {
				page, err = e.walker.LikedBy(ctx, c, e.config.User, after, likes.MaxPage)
				return err
			})
			if err != nil {
				return fmt.Errorf("read the %v of user %d: %w", c, e.config.User, err)
			}
			if err := e.write(ctx, page); err != nil {
				return err
			}
			if more = len(page) == likes.MaxPage; more {
				after = page[len(page)-1].Edge.Item
			}
		}
	}
	return nil
}

// withoutDeleted applies [Config.SkipDeleted] to a page.
func (e *Export) withoutDeleted(ctx context.Context, page []likes.Member) ([]likes.Member, error) {
	if e.config.SkipDeleted == nil {
		return page, nil
	}
	items := tables.Map(page, func(m likes.Member) likes.Item { return m.Edge.Item })
	states, err := store.DeletionsOf(ctx, e.config.SkipDeleted, items)
	if err != nil {
		return nil, fmt.Errorf("find the deleted items: %w", err)
	}
	return slices.DeleteFunc(slices.Clone(page), func(m likes.Member) bool { return states[m.Edge.Item] == store.Deleted }), nil
}

// write writes a page of edges, and adds them to the summary. It skips an edge whose item or user has no text id.
func (e *Export) write(ctx context.Context, page []likes.Member) error {
	page, err := e.withoutDeleted(ctx, page)
	if err != nil {
		return err
	}
	texts, err := e.config.IDs.TextsOf(ctx, tables.Map(page, func(m likes.Member) likes.Edge { return m.Edge }))
	if err != nil {
		return err
	}

	e.rows = e.rows[:0]
	for _, m := range page {
		name := e.config.Types.Name(m.Edge.Item.Type)
		if _, ok := e.config.Types.Type(name); !ok {
			return likes.Errorf(likes.ErrInvalid,
				"%v: the configuration has no name for item type %d, without which the line could not be imported; add it to items.types",
				m.Edge, m.Edge.Item.Type)
		}
		if e.config.IDs.Items && e.lost.lacks(texts, int64(m.Edge.Item.ID)) {
			continue
		}
		if e.config.IDs.Users && e.lost.lacks(texts, int64(m.Edge.User)) {
			continue
		}

		r := row{edge: m.Edge, itemType: name, counter: e.config.Types.Counters.Name(m.Edge.Counter)}
		if e.config.IDs.Items {
			r.item = texts[int64(m.Edge.Item.ID)]
		}
		if e.config.IDs.Users {
			r.user = texts[int64(m.Edge.User)]
			if r.user == "" {
				continue // the user was erased after the page was read
			}
		}
		if m.Dated() {
			r.likedAt = m.LikedAt
		}
		e.rows = append(e.rows, r)
	}

	if err := e.out.add(e.rows); err != nil {
		return writeError(err)
	}
	for i := range e.rows {
		e.sum.ByCounter[e.rows[i].edge.Counter]++
	}
	e.sum.Edges += int64(len(e.rows))
	e.done.Store(e.sum.Edges)
	return nil
}

func writeError(err error) error { return fmt.Errorf("write the export: %w", err) }
