package fold

import (
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Tally is like [Folder], but for [likes.Add] mutations such as views. It merges
// the mutations that repeat the same event. It is not safe for concurrent use.
type Tally struct {
	order  []int32 // indexes of the mutations, sorted by counter, item, event id and index
	addOf  []int32 // for each mutation, its index in adds
	itemOf []int32 // for each add, the index of its item

	adds    []store.Add
	added   []store.Added
	taken   []bool  // for each event, whether one of its mutations was already reported as counted
	running []int64 // for each item, its count so far
}

// Fold returns one [store.Add] for each distinct event in the batch, stamped with the given time.
func (f *Tally) Fold(ms []likes.Mutation, at time.Time) []store.Add {
	at = at.Truncate(time.Microsecond).UTC()
	f.order = slices.Grow(f.order[:0], len(ms))[:len(ms)]
	for i := range f.order {
		f.order[i] = int32(i)
	}
	slices.SortFunc(f.order, func(a, b int32) int {
		if c := addOf(&ms[a], at).Compare(addOf(&ms[b], at)); c != 0 {
			return c
		}
		return int(a - b)
	})

	// Repeats of an event are now adjacent, and so are the events of an item.
	f.addOf = slices.Grow(f.addOf[:0], len(ms))[:len(ms)]
	f.adds, f.itemOf = f.adds[:0], f.itemOf[:0]
	items := int32(-1)
	for _, i := range f.order {
		add := addOf(&ms[i], at)
		last := len(f.adds) - 1
		if last < 0 || f.adds[last] != add {
			if last < 0 || f.adds[last].Key != add.Key {
				items++
			}
			f.adds = append(f.adds, add)
			f.itemOf = append(f.itemOf, items)
			last++
		}
		f.addOf[i] = int32(last)
	}
	f.running = slices.Grow(f.running[:0], int(items)+1)[:items+1]
	return f.adds
}

func addOf(m *likes.Mutation, at time.Time) store.Add {
	return store.Add{Key: store.KeyOf(m.Edge), Event: m.Event, At: at}
}

// Added returns a buffer for the store's results. It has one element for each event
// that the last call to Fold returned.
func (f *Tally) Added() []store.Added {
	f.added = slices.Grow(f.added[:0], len(f.adds))[:len(f.adds)]
	clear(f.added)
	return f.added
}

// Results derives each mutation's result from the store's results. If several mutations carry the same new event,
// the first gets the outcome Changed and the others get Unchanged. Each result holds the count just after its
// mutation, as in [Folder.Issued].
func (f *Tally) Results(ms []likes.Mutation, added []store.Added, asOf time.Time, out []likes.Result) {
	f.taken = slices.Grow(f.taken[:0], len(f.adds))[:len(f.adds)]
	clear(f.taken)

	// Find each item's count before the batch: its final count minus its new events.
	for a := range f.adds {
		if added[a].Err == nil { // if the batch was stored in several parts, the last part has the final count
			f.running[f.itemOf[a]] = added[a].Count
		}
	}
	for a := range f.adds {
		if added[a].New {
			f.running[f.itemOf[a]]--
		}
	}

	// Count up again in the order of the mutations.
	for i := range ms {
		a := f.addOf[i]
		item, version := f.itemOf[a], added[a].Version
		if added[a].Err != nil {
			out[i] = likes.Result{Err: added[a].Err}
			continue
		}
		if added[a].Accepted {
			out[i] = accepted(ms[i].Edge, 0)
			continue
		}

		out[i] = likes.Result{Outcome: likes.Unchanged, Version: likes.Version{Edge: ms[i].Edge, Epoch: version.Epoch}}
		if added[a].New && !f.taken[a] {
			f.taken[a] = true
			f.running[item]++
			out[i].Outcome = likes.Changed
		}
		if ms[i].Fixed == 0 {
			out[i].Count = likes.Count{N: f.running[item], Version: version, AsOf: asOf, Source: likes.FromStore}
		}
	}
}
