package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Add implements [store.Tallies] with one statement. It returns ErrInvalid if the events are unsorted or contain a duplicate.
func (s *Store) Add(ctx context.Context, adds []store.Add, dirty *int64, out []store.Added) error {
	if len(adds) == 0 {
		return nil
	}
	for i := range adds {
		if i > 0 && adds[i-1].Compare(adds[i]) >= 0 {
			return likes.Errorf(likes.ErrInvalid, "adds[%d] (event %v) does not follow the one before in key order; nothing was counted", i, adds[i].Event)
		}
	}
	return s.write(ctx, fmt.Sprintf("add %d events", len(adds)), func(p *params) { encodeAdds(p, adds) },
		func(ctx context.Context, p *params) error {
			a := addResults{adds: adds, out: out[:len(adds)]}
			clear(a.out)
			err := s.with(ctx, func(on session) error {
				a.epoch = on.epoch
				return on.run(ctx, addStatement, p, a.row)
			})
			if err == nil && dirty != nil {
				*dirty = a.dirty
			}
			return err
		})
}

func encodeAdds(p *params, adds []store.Add) {
	n := len(adds)
	p.int2s(n, func(i int) int16 { return int16(adds[i].Counter) })
	p.int2s(n, func(i int) int16 { return int16(adds[i].Item.Type) })
	p.int8s(n, func(i int) int64 { return int64(adds[i].Item.ID) })
	p.uuids(n, func(i int) [16]byte { return adds[i].Event })
	p.times(n, func(i int) time.Time { return adds[i].At })
}

// addResults matches result rows to the events of a batch. There is one row per new event, and one per counter.
type addResults struct {
	adds  []store.Add
	out   []store.Added
	epoch likes.Epoch
	dirty int64
}

func (a *addResults) row(v [][]byte) {
	of := store.Add{Key: store.Key{
		Counter: likes.Counter(smallint(v[0])),
		Item:    likes.Item{Type: likes.ItemType(smallint(v[1])), ID: likes.ItemID(bigint(v[2]))},
	}}
	if of.Counter == dirtyCounter {
		a.dirty = dirtyID(a.epoch, bigint(v[2]))
		return
	}
	copy(of.Event[:], v[3])
	i, _ := slices.BinarySearchFunc(a.adds, of, store.Add.Compare)
	if v[3] != nil {
		a.out[i].New = true
		return
	}
	for ; i < len(a.adds) && a.adds[i].Key == of.Key; i++ {
		a.out[i].Count, a.out[i].Version = bigint(v[4]), likes.CountVersion{Epoch: a.epoch, N: bigint(v[5])}
	}
}

// Forget implements [store.Tallies]. Several instances may call it at the same time.
//
// During a backlog, each call continues where the last has ended. It would otherwise pass the index entries of all events
// that were deleted since the last vacuum.
func (s *Store) Forget(ctx context.Context, before time.Time, limit int) (n int, err error) {
	var from, last time.Time
	if reached := s.forgotten.Swap(nil); reached != nil {
		from = *reached
	}
	err = s.write(ctx, "forget events", func(p *params) {
		p.time(before)
		p.int8(int64(limit))
		p.time(from)
	}, func(ctx context.Context, p *params) error {
		return s.run(ctx, forgetStatement, p, func(v [][]byte) {
			n = int(bigint(v[0]))
			last = timestamp(v[1])
		})
	})
	if err == nil && n == limit {
		s.forgotten.Store(&last)
	}
	return n, err
}
