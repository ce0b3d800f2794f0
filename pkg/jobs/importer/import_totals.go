package importer

import (
	"context"
	"errors"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// TotalsFunc stores the initial counts of tallies such as views, as [store.Transfer] does.
type TotalsFunc func(context.Context, []store.StartingTotal) (changed []bool, err error)

// totals collects starting totals, such as the initial view counts of items, for the next write. There is at most
// one per item and counter, so they need no concurrent writers. The goroutine that reads the input writes them
// itself.
type totals struct {
	write TotalsFunc
	batch []store.StartingTotal
	items []string // the text id of each total's item
	size  partSize
	line  int64 // line of the first total
}

// SetTotalsWith sets the function that stores starting totals. Call it before Run.
func (i *Import) SetTotalsWith(set TotalsFunc) { i.totals.write = set }

func (i *Import) addTotal(ctx context.Context, m *likes.Mutation) error {
	t, e := &i.totals, m.Edge
	t.items = append(t.items, i.reader.texts[ids.Items])
	if len(t.batch) == 0 {
		t.line = i.reader.Line()
	}
	t.batch = append(t.batch, store.StartingTotal{Key: store.KeyOf(e), N: i.reader.Total()})
	if len(t.batch) < i.config.Batch {
		return nil
	}
	return i.flushTotals(ctx)
}

// flushTotals stores the collected starting totals, and adds them to the summary.
func (i *Import) flushTotals(ctx context.Context) error {
	t := &i.totals
	if len(t.batch) == 0 {
		return nil
	}
	defer func() { t.batch, t.items = t.batch[:0], t.items[:0] }()

	var list keyList
	for n, text := range t.items {
		list.add(ids.Items, text, (*int64)(&t.batch[n].Item.ID))
	}

	var changed []bool
	err := i.setKeys(ctx, list, ids.Create)
	if err == nil {
		err = inParts(ctx, &t.size, i.config.CallTimeout, t.batch, func(ctx context.Context, part []store.StartingTotal) error {
			if t.write == nil {
				return errors.New("this import takes no starting totals")
			}
			stored, err := t.write(ctx, part)
			if err == nil {
				changed = append(changed, stored...)
			}
			return err
		})
	}
	if err != nil {
		i.recordFailure(t.line, fromLine(t.line, err))
	}

	i.mu.Lock()
	defer i.mu.Unlock()
	if err != nil {
		i.sum.Uncertain = true
		return err
	}
	i.done.Add(int64(len(changed)))
	for _, c := range changed {
		if c {
			i.sum.Changed++
		} else {
			i.sum.Unchanged++
		}
	}
	return nil
}
