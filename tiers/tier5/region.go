package tier5

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
)

// Stores are a region's stores.
type Stores struct {
	Region    string
	Topic     string
	Layout    shard.Layout
	Retention time.Duration // of the log; 0 if unknown
	Databases []sqlstore.Database
	// Slots is the slot map at the time when the Stores were made. Follow, if not nil, tracks the current map.
	Slots  shard.Map
	Follow *slots.Follower
	// All presents the Databases as a single store.
	All sqlstore.Joined

	// Registers is the edge store. Registers and Log are nil when a server opens another region's stores. Flush copies
	// committed edges to the edge store, and returns the log offsets up to which that store is complete.
	Registers store.Registers
	Log       store.Log
	Flush     func(context.Context) ([]int64, error)
	// StartCounting starts an aggregator in a region that has not joined yet. It is nil unless the log, the dead-letter
	// topic and the edge store are open.
	StartCounting func(context.Context, Counting) (stop func(context.Context) error, err error)
}

// Tables returns the tables of the region's first database. They hold metadata such as the topology. See also
// [Stores.CatalogTables].
func (s *Stores) Tables() tables.Store { return s.Databases[0].Tables() }

// SameService reports whether two regions belong to the same service. All regions of a service share one key for hashing
// user ids, so SameService compares their hashes of the same id.
func (s *Stores) SameService(o *Stores) bool {
	return s.Databases[0].HashUser(1) == o.Databases[0].HashUser(1)
}

// Counts reads counters from the databases, and returns them in the order of keys.
func (s *Stores) Counts(ctx context.Context, keys []store.Key) ([]store.Counted, error) {
	out, owners := make([]store.Counted, len(keys)), s.owners()
	for c, db := range s.Databases {
		q, at := store.CountQuery{Topic: s.Topic}, []int(nil)
		for i, k := range keys {
			if owners.Database(k.Item) == c {
				q.Keys, at = append(q.Keys, k), append(at, i)
			}
		}
		if len(at) == 0 {
			continue
		}
		snap, err := db.ReadCounts(ctx, q)
		if err == nil {
			err = s.checkOwners(ctx, owners, c, snap.Epoch)
		}
		if err != nil {
			return nil, fmt.Errorf("region %s: %w", s.Region, err)
		}
		for n, i := range at {
			out[i] = snap.Counts[n]
		}
	}
	return out, nil
}

// memberNote is the key under which a region's first database stores the region's name. Outside the home region, the
// name is stored only once the region has joined.
const memberNote = "region"

// Member returns the region name stored in db, or "" if there is none. db must be the first database of its region.
func Member(ctx context.Context, db sqlstore.Database) (string, error) {
	return db.Tables().Note(ctx, memberNote)
}

// SetMember stores the region's name in db, which must be the first database of that region.
func SetMember(ctx context.Context, db sqlstore.Database, region string) error {
	return db.Tables().SetNote(ctx, memberNote, region)
}

// CheckMember returns an error if db belongs to another region, or if the region has not joined yet. The home region
// does not need to join, so CheckMember stores its name on first use.
func CheckMember(ctx context.Context, db sqlstore.Database, region, home string) error {
	switch is, err := Member(ctx, db); {
	case err != nil || is == region:
		return err
	case is != "":
		return likes.Errorf(likes.ErrInvalid, "this database belongs to region %s, not %s; nothing was changed; check region and regions in the configuration", is, region)
	case region != home:
		return likes.Errorf(likes.ErrInvalid, "region %s has not joined yet, so it lacks the likes, items and erasures of the others; nothing was changed; "+
			"run `likectl regions join --region %[1]s` with this configuration", region)
	default:
		return SetMember(ctx, db, region)
	}
}

// Peer is another region, which may be out of reach.
type Peer struct {
	Name string
	// Open returns the region's stores. It is called for each use, so it must cache a successful result.
	Open func(context.Context) (*Stores, error)
	// Log, if not nil, receives the failures to poll the region.
	Log *slog.Logger

	polls  atomic.Int32 // number of topology polls in progress
	mu     sync.Mutex
	err    error
	failed time.Time
}

// queryTimeout limits a short query to another region. retryDelay is how long queries are suspended after a failure.
const queryTimeout, retryDelay = 10 * time.Second, 2 * time.Second

// ask runs a short query. It fails at once while the peer is known to be out of reach.
func (p *Peer) ask(ctx context.Context, query func(context.Context, *Stores) error) error {
	p.mu.Lock()
	err, failed := p.err, p.failed
	p.mu.Unlock()
	if err != nil && (time.Since(failed) < retryDelay || p.polls.Load() > 0) {
		return err
	}
	return p.try(ctx, queryTimeout, query)
}

// try runs a query, and remembers whether the peer responded.
func (p *Peer) try(ctx context.Context, timeout time.Duration, query func(context.Context, *Stores) error) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, err := p.Open(limited)
	if err != nil { // do not wrap err: a configuration error is not the client's fault
		err = likes.Errorf(likes.ErrUnavailable, "%s", err.Error())
	} else {
		err = query(limited, s)
	}
	if ctx.Err() == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.err = nil; err != nil && (errors.Is(err, likes.ErrUnavailable) || limited.Err() != nil) {
			p.err, p.failed = likes.Errorf(likes.ErrUnavailable, "%s", err.Error()), time.Now()
		}
	}
	return err
}
