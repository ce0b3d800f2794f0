package tier3_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
)

// The fault "rollback" replaces a database of tier 4 by an earlier copy. Its counts are judged only at rest.

const (
	noRecount     variant = "a restart starts no recount"
	keptProgress  variant = "a recount's progress outlasts a failover"
	anyGeneration variant = "a correction applies to a rewritten counter"
)

// recountRest is the time that a recount gets after the last fault.
const recountRest = 10 * time.Second

// restarts is what a database knows of its restarts.
type restarts struct {
	server  int64
	starts  []store.DatabaseStart
	recount string
}

func (db *database) copy() *database {
	c := *db
	c.edges = maps.Clone(db.edges)
	c.counts = maps.Clone(db.counts)
	c.events = maps.Clone(db.events)
	c.rows = maps.Clone(db.rows)
	c.members = maps.Clone(db.members)
	c.shares = slices.Clone(db.shares)
	c.starts = slices.Clone(db.starts)
	c.dirty.Rows = slices.Clone(db.dirty.Rows)
	return &c
}

// rollBack promotes a database's standby, or lets that catch up.
func (r *run) rollBack(db *database) {
	standby := db.standby
	if standby == nil || r.rng.IntN(3) == 0 {
		db.standby = db.copy()
		return
	}
	lost := *db
	*db = *standby.copy()
	db.epoch = lost.epoch + 1
	db.server = lost.server + 1
	db.pauses = lost.pauses
	start := store.DatabaseStart{At: time.Now(), Offsets: map[int]int64{}}
	for p := range partitions {
		start.Offsets[p] = db.shares[p].Next
	}
	if r.broken == keptProgress {
		db.restarts = lost.restarts
	}
	if r.broken != noRecount {
		db.starts = append(db.starts, start)
	}
	db.standby = db.copy()
	r.Say("database %d is back at %v", db.n, start.Offsets)
}

func (l countLedger) Recount(ctx context.Context, _ string) (state store.Recount, err error) {
	err = l.step(ctx, l.database, "read", func() error {
		_ = json.Unmarshal([]byte(l.recount), &state) // it is empty at first
		state.Starts = slices.Clone(l.starts)
		state.Source = store.RecountSource{Server: l.server, Text: l.recount}
		return nil
	})
	return state, err
}

func (l countLedger) SaveRecount(ctx context.Context, _ string, state store.Recount) error {
	text, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return l.step(ctx, l.database, "write", func() error {
		if state.Source != (store.RecountSource{Server: l.server, Text: l.recount}) {
			return likes.ErrFenced
		}
		l.recount = string(text)
		l.starts = state.Starts
		return nil
	})
}

func (l countLedger) CorrectCounts(ctx context.Context, all []store.Correction) ([]store.Key, error) {
	var corrected []store.Key
	err := l.step(ctx, l.database, "write", func() error {
		for _, c := range all {
			generation := store.Generation(l.sum(c.Key).Version)
			unchanged := generation == c.Generation || l.broken == anyGeneration
			if unchanged && c.Epoch == l.epoch {
				l.counts[c.Key] += c.By
				l.rewrite(c.Key, generation+2)
				corrected = append(corrected, c.Key)
				l.Say("%s corrects item %d by %d", l.Name, c.Item.ID, c.By)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return corrected, nil
}

// Reshape only blocks commits, which is all that a recount uses it for.
func (l countLedger) Reshape(_ context.Context, k store.Key, inspect func(*store.Shape) (bool, error)) error {
	l.Mu.Lock()
	l.pauses++
	c := l.sum(k)
	l.Mu.Unlock()
	_, err := inspect(&store.Shape{Key: k, N: c.N, Version: c.Version})
	l.Mu.Lock()
	l.pauses--
	l.Mu.Unlock()
	return err
}

// runRecounters runs an aggregator's recounters until the context ends.
func (k *node) runRecounters(ctx context.Context, databases []tier3.Database) {
	var ledgers []*tier4.Ledger
	for _, c := range databases {
		ledgers = append(ledgers, c.Store.(*tier4.Ledger)) //nolint:forcetypeassert // as at tier 4
	}
	var all sync.WaitGroup
	for n := range ledgers {
		r := tier4.Recounter{
			Now:       time.Now,
			Store:     tier4.Join(nil, ledgers, k.slots, queue{k}),
			Database:  n,
			Log:       slog.New(slog.DiscardHandler),
			Lost:      func(context.Context, time.Time) error { return nil },
			Recounted: func([]store.Key) {},
		}
		all.Go(func() { r.Run(ctx) })
	}
	all.Wait()
}
