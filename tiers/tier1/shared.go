package tier1

import (
	"context"
	"runtime"
	"strings"
	"unicode/utf8"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Concurrent reads are merged into one SQL statement, since the overhead of a statement equals the cost of dozens of rows.

const (
	maxSharedItems = 2 * likes.MaxRead
	maxSharedPages = 64
	// maxSharedEdges limits the edges in a read that may be merged with other reads. A larger read gets its own statement.
	maxSharedEdges = 400
	// maxSharedPage is that limit in items, for a store that reads by item.
	maxSharedPage = 100
)

// concurrentReads is how many statements of one kind may run before further requests are merged.
func concurrentReads() int { return max(1, runtime.GOMAXPROCS(0)/2) }

// itemKey names several counts of one item.
type itemKey struct {
	counters string // one rune per counter, since a slice cannot be part of a map key
	item     likes.Item
}

func itemKeys(counters []likes.Counter, items []likes.Item) []itemKey {
	var runes strings.Builder
	for _, c := range counters {
		runes.WriteRune(rune(c))
	}
	keys := make([]itemKey, len(items))
	for i, item := range items {
		keys[i] = itemKey{runes.String(), item}
	}
	return keys
}

func sharedCounts(db Store) *coalesce.Reader[itemKey, []store.CountRow] {
	return coalesce.New(concurrentReads(), maxSharedItems, func(ctx context.Context, items []itemKey, out [][]store.CountRow) error {
		keys := make([]store.Key, 0, len(items)*len(items[0].counters))
		for _, k := range items {
			for _, c := range k.counters {
				keys = append(keys, store.Key{Counter: likes.Counter(c), Item: k.item}) //nolint:gosec // itemKeys made the rune from a likes.Counter
			}
		}
		rows := make([]store.CountRow, len(keys))
		err := store.ReadCounts(ctx, db, keys, rows)
		for i, k := range items {
			n := utf8.RuneCountInString(k.counters)
			out[i], rows = rows[:n], rows[n:]
		}
		return err
	}).Overlap(coalesce.SparesOf(db))
}

// sharedRegisters returns a reader that merges concurrent reads of edges, or nil if the store cannot read for several
// users at once. The reader's key is a request's whole list of edges. A key per edge would find no duplicates, because
// different users have no edges in common.
func sharedRegisters(db Store) *coalesce.Reader[*[]likes.Edge, []likes.Register] {
	mixed, ok := db.(store.MixedReader)
	if !ok {
		return nil
	}
	return coalesce.New(concurrentReads(), maxSharedPages, func(ctx context.Context, pages []*[]likes.Edge, out [][]likes.Register) error {
		edges := make([]likes.Edge, 0, len(pages)*len(*pages[0]))
		for _, page := range pages {
			edges = append(edges, *page...)
		}
		rows := make([]likes.Register, len(edges))
		err := mixed.MixedRegisters(ctx, edges, rows)
		for i, page := range pages {
			out[i], rows = rows[:len(*page)], rows[len(*page):]
		}
		return err
	}).Overlap(coalesce.SparesOf(db))
}

// readRegisters reads edges of one user.
func (s *Service) readRegisters(ctx context.Context, page []likes.Edge) ([]likes.Register, error) {
	if s.registers == nil || len(page) == 0 || len(page) > maxSharedEdges {
		rows := make([]likes.Register, len(page))
		return rows, store.ReadRegisters(ctx, s.store, page, rows)
	}
	var rows [1][]likes.Register
	err := s.registers.Read(ctx, []*[]likes.Edge{&page}, rows[:])
	return rows[0], err
}
