package tier4

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/tiers/tier4/bloomfilter"
)

// Database is the SQL database in which a [Ledger] keeps counts, log offsets and redo records.
type Database interface {
	store.Ledger
	store.EventLedger
	store.CountLedger
	store.DirtyLog
}

// Edits reports the edits that bypass the log to the caches and the change feed.
type Edits interface {
	outbox.Store
	SetGeneration(ctx context.Context) (int64, error)
	OutdateEdges(ctx context.Context) error
	MarkDirty(ctx context.Context, keys []store.CacheKey) error
}

// Server is a database that several processes share, and that may restart.
type Server interface {
	Restarts(ctx context.Context, topic string, epoch likes.Epoch) (map[likes.Epoch]map[int]int64, error)
	ClearRedos(ctx context.Context, topic string, of []store.PartitionLease) (cleared []store.PartitionLease, err error)
}

// Observer is notified of a ledger's leases and commits.
type Observer interface {
	// Leased receives the partitions that this process holds.
	Leased(shares []store.PartitionLease)
	// Committed receives the writes of a window.
	Committed(writes []store.Write)
}

// LedgerConfig configures a ledger. Only the first three fields are required.
type LedgerConfig struct {
	Topic     string
	Layout    shard.Layout
	Registers store.Registers
	// Edits is the database too. Only simulations leave it out.
	Edits Edits
	// These three are the database if it is Postgres.
	Server   Server
	Turns    store.TopicTurns
	Recounts store.Recounts
	// Breaker is the circuit breaker of the edge store, Registers.
	Breaker  breaker.Breaker
	Filter   *bloomfilter.Filter
	Observer Observer
	// Alone reports whether this tier is the only one that accepts writes. During a migration, another tier may accept them too.
	Alone func() bool
	// Looked is called after each lookup of edges. It receives the reason for the lookup, the number of edges that the
	// Bloom filter ruled out, and the number read from the edge store.
	Looked func(kind string, filtered, read int)
	// Waiting, if not nil, is called again and again while a [Store] waits for an aggregator. An error ends the wait.
	Waiting func(context.Context) error
}

// The reasons to look up edges.
const (
	ForWrite = "write"
	ForRead  = "has_liked"
	ForCount = "count"
)

// Ledger combines a SQL database and the edge store into one [store.Ledger].
type Ledger struct {
	Database
	cfg LedgerConfig

	mu   sync.Mutex
	held []progress // the state of each partition's redo record, indexed by partition
	// leased lists the partitions that this process held at its last lease renewal.
	leased []int

	cached cachedEdges

	leads atomic.Bool
	// flushedIn is the epoch in which the redo records of other topics were last copied to the edge store.
	flushedIn atomic.Int64
	tidying   atomic.Bool
	workers   sync.WaitGroup
	open      context.Context //nolint:containedctx // canceled by Close to stop the background work
	close     context.CancelFunc
}

// NewLedger returns a Ledger. Close the Ledger only after closing the aggregator that uses it.
func NewLedger(db Database, cfg LedgerConfig) *Ledger {
	cfg.Breaker = breaker.OrTrusted(cfg.Breaker)
	if cfg.Looked == nil {
		cfg.Looked = func(string, int, int) {}
	}
	l := &Ledger{Database: db, cfg: cfg, held: make([]progress, cfg.Layout.Partitions)}
	l.open, l.close = context.WithCancel(context.Background()) //nolint:forbidigo // background work; Close stops it
	return l
}

// Close ends the background work.
func (l *Ledger) Close(context.Context) error {
	l.close()
	l.workers.Wait()
	return nil
}

// registersError marks a failure of the edge store.
type registersError struct{ error }

func (e registersError) Unwrap() error { return e.error }

// OfRegisters reports whether an error came from the edge store instead of the database.
func OfRegisters(err error) bool { return errors.As(err, new(registersError)) }

// DatabaseBreaker wraps the circuit breaker of a ledger's database, and hides failures of the edge store from it. Counts
// therefore stay readable while only the edge store is down.
type DatabaseBreaker struct{ breaker.Breaker }

// Do implements [breaker.Breaker].
func (g DatabaseBreaker) Do(ctx context.Context, step func(context.Context) error) error {
	var other error
	err := g.Breaker.Do(ctx, func(ctx context.Context) error {
		err := step(ctx)
		if OfRegisters(err) {
			other, err = err, nil
		}
		return err
	})
	return cmp.Or(other, err)
}

// ask runs step against the edge store, through that store's circuit breaker.
func (l *Ledger) ask(ctx context.Context, step func(context.Context, store.Registers) error) error {
	if err := l.cfg.Breaker.Do(ctx, func(ctx context.Context) error { return step(ctx, l.cfg.Registers) }); err != nil {
		return registersError{err}
	}
	return nil
}

func (l *Ledger) get(ctx context.Context, edges []likes.Edge) ([]likes.Register, error) {
	if len(edges) == 0 {
		return nil, nil
	}
	out := make([]likes.Register, len(edges))
	return out, l.ask(ctx, func(ctx context.Context, r store.Registers) error { return r.Get(ctx, edges, out) })
}

func (l *Ledger) put(ctx context.Context, rs []store.SlotEdge, old ...likes.Register) error {
	if len(rs) == 0 {
		return nil
	}
	return l.ask(ctx, func(ctx context.Context, r store.Registers) error { return r.Put(ctx, rs, old...) })
}

// set assigns consecutive indexes to the distinct values that are added to it.
type set[T comparable] struct {
	list []T
	at   map[T]int
}

func (s *set[T]) add(v T) int {
	i, ok := s.at[v]
	if !ok {
		if s.at == nil {
			s.at = map[T]int{}
		}
		i, s.at[v], s.list = len(s.list), len(s.list), append(s.list, v)
	}
	return i
}
