package slots

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// Lease is how long an instance may query a database after it last read the slot map there. [CleanAfter] is much longer,
// so that a query which starts at the end of the lease finishes before moved rows are deleted.
const (
	Lease     = 3 * time.Second
	pollEvery = 500 * time.Millisecond
)

// Follower tracks the newest slot map.
type Follower struct {
	dbs        []store.SlotMaps
	began      time.Time
	lastPolled []atomic.Int64 // time of each database's last successful poll, relative to the began field
	epoch      []atomic.Int64 // each database's highest epoch
	now        atomic.Pointer[store.SlotMap]

	mu        sync.Mutex
	callbacks []func(m *store.SlotMap, cluster int, epoch likes.Epoch)
	errs      []error // each database's last polling error
}

// Static returns a follower of a map that never changes.
func Static(m shard.Map) *Follower {
	f := &Follower{began: time.Now()}
	f.now.Store(&store.SlotMap{Home: m})
	return f
}

// New returns a follower with an initial map. Databases are indexed by number. Call Run to keep it current.
func New(dbs []store.SlotMaps, first store.SlotMap) *Follower {
	f := &Follower{dbs: dbs, began: time.Now(), lastPolled: make([]atomic.Int64, len(dbs)), epoch: make([]atomic.Int64, len(dbs)), errs: make([]error, len(dbs))}
	f.now.Store(&first)
	return f
}

// Map returns the newest map. The caller must not modify it.
func (f *Follower) Map() *store.SlotMap { return f.now.Load() }

// Sure returns ErrUnavailable unless the slot map was read from the given database within the last [Lease].
func (f *Follower) Sure(cluster int) error {
	if f.dbs == nil {
		return nil
	}
	if at := f.lastPolled[cluster].Load(); at != 0 && time.Since(f.began)-time.Duration(at) < Lease {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.errs[cluster]; err != nil {
		return likes.Errorf(likes.ErrUnavailable, "database %d has not reported its slots for %v: %w", cluster, Lease, err)
	}
	return likes.Errorf(likes.ErrUnavailable, "database %d has not reported its slots for %v", cluster, Lease)
}

// Behind reports whether e is newer than the epoch that the database had when its map was last read. If so, the
// database may have given up slots, and the caller should call [Follower.Look].
func (f *Follower) Behind(cluster int, e likes.Epoch) bool {
	return f.dbs != nil && int64(e) > f.epoch[cluster].Load()
}

// Tell registers fn as a callback, and calls it at once with the current slot map. After each successful poll, fn
// receives the newest map and the epoch of the polled database. A new map is passed to fn before it becomes visible
// through [Follower.Map]. The callback must not call the follower's methods.
func (f *Follower) Tell(fn func(m *store.SlotMap, cluster int, epoch likes.Epoch)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.callbacks = append(f.callbacks, fn)
	fn(f.now.Load(), 0, 0)
}

// Look reads one database's copy of the slot map, and adopts that copy if it is newer.
func (f *Follower) Look(ctx context.Context, cluster int) error {
	_, err := f.poll(ctx, cluster)
	return err
}

func (f *Follower) poll(ctx context.Context, cluster int) (store.SlotMap, error) {
	asked := time.Now()
	m, epoch, err := f.dbs[cluster].SlotMap(ctx)
	return m, f.adopt(cluster, asked, m, epoch, err)
}

// Offer gives the follower a database's map and epoch, which the caller began to read at the given time. That saves the
// follower its next poll.
func (f *Follower) Offer(cluster int, asked time.Time, m store.SlotMap, epoch likes.Epoch) {
	if f.dbs != nil {
		_ = f.adopt(cluster, asked, m, epoch, nil) // the next poll reports a map that is refused
	}
}

// adopt records the outcome of reading a database's map.
func (f *Follower) adopt(cluster int, asked time.Time, m store.SlotMap, epoch likes.Epoch, err error) error {
	if err == nil && m.Version > 0 && m.Cluster != cluster {
		err = likes.Errorf(likes.ErrInvalid, "what is configured as database %d (%v) is number %d in the map of slots: "+
			"put postgres.clusters into the order in which slots were given to them", cluster, f.dbs[cluster], m.Cluster)
	}
	if err == nil && m.Home.Databases() > len(f.dbs) {
		err = likes.Errorf(likes.ErrInvalid, "the map of slots names %d databases and %d are configured: add the others to postgres.clusters", m.Home.Databases(), len(f.dbs))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.errs[cluster] = err
	if err != nil {
		return err
	}
	now := f.now.Load()
	if m.Version > now.Version {
		now = &m
	}
	for _, fn := range f.callbacks {
		fn(now, cluster, epoch)
	}
	f.now.Store(now)
	raise(&f.epoch[cluster], int64(epoch))
	raise(&f.lastPolled[cluster], int64(max(asked.Sub(f.began), 1)))
	return nil
}

func raise(v *atomic.Int64, to int64) {
	for {
		now := v.Load()
		if to <= now || v.CompareAndSwap(now, to) {
			return
		}
	}
}

// Run polls all databases until the context ends, and reports the result of each poll. A slow poll does not delay the
// next one further, because polls renew the [Lease].
func (f *Follower) Run(ctx context.Context, report func(cluster int, err error)) {
	var each sync.WaitGroup
	for c := range f.dbs {
		each.Go(func() { f.follow(ctx, c, report) })
	}
	each.Wait()
}

// follow polls one database, except after an interval in which another caller has read its map.
func (f *Follower) follow(ctx context.Context, cluster int, report func(cluster int, err error)) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	last := f.lastPolled[cluster].Load()
	for {
		var err error
		if f.lastPolled[cluster].Load() == last {
			limited, cancel := context.WithTimeout(ctx, Lease)
			err = f.Look(limited, cluster)
			cancel()
		}
		last = f.lastPolled[cluster].Load()
		report(cluster, err)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// LookAll returns every database's copy of the slot map. It fails if any database is down.
func (f *Follower) LookAll(ctx context.Context) (copies []store.SlotMap, err error) {
	copies = make([]store.SlotMap, len(f.dbs))
	for c := range copies {
		if copies[c], err = f.poll(ctx, c); err != nil {
			return nil, err
		}
	}
	return copies, nil
}

// Newest reads the slot map from every database, and returns the newest map and all copies. The version is 0 if
// no database has a map. It fails if any database is down.
func Newest(ctx context.Context, dbs []store.SlotMaps) (newest store.SlotMap, copies []store.SlotMap, err error) {
	f := New(dbs, store.SlotMap{})
	copies, err = f.LookAll(ctx)
	return *f.Map(), copies, err
}

// Begin installs a slot map in every database that has none. It uses the newest stored map, or the follower's
// initial map if none is stored. If processes race, the first to write database 0 wins.
func (f *Follower) Begin(ctx context.Context) error {
	copies, err := f.LookAll(ctx)
	if err != nil {
		return err
	}
	if f.Map().Version == 0 {
		if _, err := f.dbs[0].PlaceSlots(ctx, store.Placing{Map: store.SlotMap{Version: 1, Home: f.Map().Home}}); err != nil {
			return err
		}
		if copies[0], err = f.poll(ctx, 0); err != nil {
			return err
		}
	}
	for c, db := range f.dbs {
		if copies[c].Version == 0 {
			m := *f.Map()
			m.Cluster = c
			if _, err := db.PlaceSlots(ctx, store.Placing{Map: m}); err != nil {
				return err
			}
		}
	}
	return nil
}
