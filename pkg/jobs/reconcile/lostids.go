package reconcile

import (
	"context"
	"slices"

	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// LostIDsAdvice says how to bring lost text ids back. An id's key is a hash of its text, so any import that names it will do.
const LostIDsAdvice = "import your items again with `likectl import FILE --kind items`, and your users as likes with the action unlike " +
	"and an old date (docs/backup.md#lost-text-ids)"

// LostIDs finds likes whose user or item has no text id. The log and the spool have only keys, so they bring back
// likes whose ids a restore or a failover has lost. No request can name such a like.
type LostIDs struct {
	Text  ids.Text
	Names func(ctx context.Context, keys []int64) ([]ids.Entry, error)
}

func (l LostIDs) keysOf(e likes.Edge) (keys []int64) {
	if l.Text.Users {
		keys = append(keys, int64(e.User))
	}
	if l.Text.Items {
		keys = append(keys, int64(e.Item.ID))
	}
	return keys
}

// Among returns how many of the edges lack a text id.
func (l LostIDs) Among(ctx context.Context, edges []likes.Edge) (lost int64, err error) {
	return l.among(ctx, edges, map[int64]bool{})
}

// among looks up only the keys that are not yet in named, and adds those that it finds.
func (l LostIDs) among(ctx context.Context, edges []likes.Edge, named map[int64]bool) (lost int64, err error) {
	keys := make([]int64, 0, 2*len(edges))
	for _, e := range edges {
		keys = append(keys, l.keysOf(e)...)
	}
	keys = slices.DeleteFunc(keys, func(key int64) bool { return named[key] })
	if len(keys) == 0 {
		return 0, nil
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	var entries []ids.Entry
	if err := retry.Do(ctx, func() (err error) { entries, err = l.Names(ctx, keys); return err }); err != nil {
		return 0, err
	}
	for _, e := range entries {
		named[e.Key] = true
	}
	for _, e := range edges {
		if slices.ContainsFunc(l.keysOf(e), func(key int64) bool { return !named[key] }) {
			lost++
		}
	}
	return lost, nil
}

// Scan returns how many of a store's likes lack a text id, or after an error how many it has found so far. It calls
// checked with the size of each page.
func (l LostIDs) Scan(ctx context.Context, walker store.Walker, checked func(context.Context, int) error) (lost int64, _ error) {
	check := idCheck{LostIDs: l, walk: walker.WalkEdges, named: map[int64]bool{}}
	var after likes.Edge
	for more := l.Text.Any(); more; more = after != (likes.Edge{}) {
		page, n, err := check.page(ctx, after)
		if err != nil {
			return lost, err
		}
		lost += n
		after = page.Next
		if err := checked(ctx, len(page.Members)); err != nil {
			return lost, err
		}
	}
	return lost, nil
}

// maxNamed limits the keys that a scan remembers.
const maxNamed = 1 << 20

// idCheck is one scan for lost ids. It remembers the keys that have one, because each user comes with every like.
type idCheck struct {
	LostIDs
	walk  func(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error)
	named map[int64]bool
}

// page reads the likes that follow an edge, and counts those without a text id.
func (c idCheck) page(ctx context.Context, after likes.Edge) (page store.EdgePage, lost int64, err error) {
	err = retry.Do(ctx, func() (err error) {
		page, err = c.walk(ctx, after, likes.MaxPage)
		return err
	})
	if err != nil {
		return page, 0, err
	}
	edges := make([]likes.Edge, len(page.Members))
	for i, m := range page.Members {
		edges[i] = m.Edge
	}
	if len(c.named) > maxNamed {
		clear(c.named)
	}
	lost, err = c.among(ctx, edges, c.named)
	return page, lost, err
}

// IDScan returns a store's check of text ids, and the likes to check.
type IDScan func(context.Context) (LostIDs, store.Walker, error)
