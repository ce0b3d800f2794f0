package importer

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/cache/memlimit"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

const (
	// nameBytes is the memory that a text id takes in a run, besides its text.
	nameBytes = 128
	// keyCalls is enough concurrent calls to keep the dictionary's only writer busy.
	keyCalls = 3
)

// maxRunBytes limits the memory of a run with text ids, whose rows have no fixed size.
func maxRunBytes() int { return int(min(160<<20, memlimit.Budget()/4)) }

// runNames holds the distinct text ids of a run. Until they are stored, a row has the index of each of its ids.
type runNames struct {
	list  []ids.Name
	index map[ids.Name]int64
	bytes int
}

// add returns the index of a text id. It counts from 1, and returns 0 for an id that the row has left out.
func (n *runNames) add(kind ids.Kind, text string) int64 {
	if text == "" {
		return 0
	}
	name := ids.Name{Kind: kind, Text: text}
	if at, ok := n.index[name]; ok {
		return at
	}
	if n.index == nil {
		n.index = map[ids.Name]int64{}
	}
	n.list = append(n.list, name)
	n.index[name] = int64(len(n.list))
	n.bytes += nameBytes + len(text)
	return int64(len(n.list))
}

// storeRunNames creates the keys of the run's text ids, returns them by index, and forgets the ids. Stores index an id
// by its text and by its key, which is a hash, so in input order each id would touch another page. The ids are therefore
// split into stripes of keys, and each stripe is sorted by text; see [Import.flushRun].
func (i *Import) storeRunNames(ctx context.Context) ([]int64, error) {
	names := i.runNames.list
	if len(names) == 0 {
		return []int64{0}, nil
	}
	i.runNames = runNames{}
	order := make([]int, len(names))
	for n := range order {
		order[n] = n
	}
	byIndex := make([]int64, 1+len(names))
	keys := byIndex[1:]
	if err := i.keysInOrder(ctx, names, order, ids.Likely, keys); err != nil {
		return nil, err
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(keys[a], keys[b]) })
	stripes := stripesFor(len(order), i.namesPerCall())
	for stripe := range slices.Chunk(order, (len(order)+stripes-1)/stripes) {
		slices.SortFunc(stripe, func(a, b int) int { return strings.Compare(names[a].Text, names[b].Text) })
	}
	return byIndex, i.keysInOrder(ctx, names, order, ids.Create, keys)
}

// namesPerCall is the number of text ids in a batch of likes.
func (i *Import) namesPerCall() int { return 2 * i.config.Batch }

// replaceIndexes gives a row of a run the keys that [Import.storeRunNames] has returned.
func (i *Import) replaceIndexes(user *likes.UserID, item *likes.ItemID, keys []int64) {
	if i.reader.config.Text.Users {
		*user = likes.UserID(keys[*user])
	}
	if i.reader.config.Text.Items {
		*item = likes.ItemID(keys[*item])
	}
}

// keysInOrder sets keys[n] to the key of names[n], for each n in order.
func (i *Import) keysInOrder(ctx context.Context, names []ids.Name, order []int, mode ids.Mode, keys []int64) error {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(min(keyCalls, i.config.Lanes))
	for part := range slices.Chunk(order, i.namesPerCall()) {
		calls.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			var list keyList
			for _, n := range part {
				list.add(names[n].Kind, names[n].Text, &keys[n])
			}
			return i.setKeys(ctx, list, mode)
		})
	}
	return calls.Wait()
}
