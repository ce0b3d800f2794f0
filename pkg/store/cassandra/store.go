package cassandra

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocql/gocql"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// inFlight is the maximum number of statements that one call runs concurrently.
const inFlight = 128

// Store keeps edges in one keyspace.
type Store struct {
	cfg      Config
	session  atomic.Pointer[gocql.Session]             // nil while the store is not connected
	policy   atomic.Pointer[gocql.HostSelectionPolicy] // the session's host selection policy
	health   atomic.Pointer[health]                    // latest probe results; nil if the nodes are not probed
	slow     atomic.Bool                               // true if a statement was slow since the last probes
	unwatch  context.CancelFunc
	watching sync.WaitGroup
	dialing  sync.Mutex
	closed   bool // guarded by dialing

	seenFilled atomic.Pointer[time.Time] // when item_latest was last found complete
}

var _ store.Registers = (*Store)(nil)

// Open connects to the keyspace. If the cluster is down, Open succeeds and calls fail until a Ping reaches it.
// Unusable settings are ErrInvalid.
func Open(ctx context.Context, c Config) (*Store, error) {
	s := &Store{cfg: c}
	err := s.Ping(ctx)
	if errors.Is(err, likes.ErrInvalid) {
		return nil, err
	}
	if err != nil {
		c.logger().WarnContext(ctx, "cassandra is down: likes wait in the log until it is back", "error", err)
	}
	ctx, s.unwatch = context.WithCancel(context.WithoutCancel(ctx))
	s.watching.Go(func() { s.watch(ctx) })
	return s, nil
}

// connectOnce returns a store for a short job, which neither checks the schema nor reconnects. The caller closes its session.
func connectOnce(c Config) (*Store, error) {
	on, err := connect(c, c.Keyspace)
	if err != nil {
		return nil, err
	}
	s := &Store{cfg: c}
	s.session.Store(on)
	return s, nil
}

// Connected reports whether the store has reached the cluster at least once and is not closed.
func (s *Store) Connected() bool { return s.session.Load() != nil }

// String names the keyspace.
func (s *Store) String() string { return s.cfg.String() }

// Close closes the connections.
func (s *Store) Close() error {
	if s.unwatch != nil {
		s.unwatch()
		defer s.watching.Wait()
	}
	s.dialing.Lock()
	defer s.dialing.Unlock()
	s.closed = true
	if session := s.session.Swap(nil); session != nil {
		session.Close()
	}
	return nil
}

// Ping implements [store.Registers] with a normal read. It also replaces a broken session, because the driver does not
// always reconnect after all nodes were down.
func (s *Store) Ping(ctx context.Context) error {
	read := func() error {
		return s.GetOfUser(ctx, likes.Likes, 1, []likes.Item{{Type: 1, ID: 1}}, make([]likes.Register, 1))
	}
	old := s.session.Load()
	if err := read(); !errors.Is(err, gocql.ErrNoConnections) {
		return err
	}
	if err := s.dial(context.WithoutCancel(ctx), old); err != nil { // dialing may outlast the caller's timeout
		return err
	}
	return read()
}

// dial replaces a session, unless another goroutine already has.
func (s *Store) dial(ctx context.Context, old *gocql.Session) error {
	s.dialing.Lock()
	defer s.dialing.Unlock()
	if s.closed || s.session.Load() != old {
		return nil
	}

	// Check the schema and settings before the first session only.
	if old == nil {
		found, err := Inspect(ctx, s.cfg)
		if err != nil {
			return err
		}
		if err := found.Refusal(s.cfg); err != nil {
			return err
		}
	}

	cluster, err := clusterConfig(s.cfg, s.cfg.Keyspace)
	if err != nil {
		return err
	}
	cluster.PoolConfig.HostSelectionPolicy = avoidHung{cluster.PoolConfig.HostSelectionPolicy, &s.health}
	session, err := openSession(s.cfg, cluster)
	if err != nil {
		return err
	}

	s.policy.Store(&cluster.PoolConfig.HostSelectionPolicy)
	s.session.Store(session)
	if old != nil {
		old.Close()
	}
	return nil
}

// do runs n idempotent statements concurrently.
func (s *Store) do(ctx context.Context, what string, kind error, n int, statement func(ctx context.Context, on *gocql.Session, i int) error) error {
	on := s.session.Load()
	if on == nil {
		return likes.Errorf(likes.ErrUnavailable, "%s in %v: %w", what, s, gocql.ErrNoConnections)
	}
	const pause = 100 * time.Millisecond
	policy := retry.Policy{Retries: 3, Base: pause, Max: pause}
	err := s.retryIfNodeHangs(ctx, func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		var next atomic.Int64
		work := func() (err error) {
			slow := time.AfterFunc(probeEvery, func() { s.slow.Store(true) })
			defer slow.Stop()
			for i := next.Add(1) - 1; err == nil && i < int64(n); i = next.Add(1) - 1 {
				err = policy.Do(ctx, isRetryable, func(ctx context.Context) error { return statement(ctx, on, int(i)) })
				slow.Reset(probeEvery)
			}
			return err
		}
		for range min(n, inFlight) {
			group.Go(work)
		}
		return group.Wait()
	})
	if err != nil {
		return likes.Errorf(kind, "%s in %v: %w", what, s, err)
	}
	return nil
}

// isRetryable reports whether a retry may succeed.
func isRetryable(err error) bool {
	var refused gocql.RequestError
	if errors.As(err, &refused) {
		return refused.Code() < gocql.ErrCodeSyntax
	}
	return !errors.Is(err, gocql.ErrNoConnections) && !errors.Is(err, gocql.ErrSessionClosed)
}

// readLikers runs n reads of likers. Replicas abort one that meets too many tombstones. That concerns only one item, so it
// must not count as an outage. It is not retried, since each attempt would read them all again.
func (s *Store) readLikers(ctx context.Context, what string, n int, statement func(ctx context.Context, on *gocql.Session, i int) error) error {
	var aborted atomic.Pointer[gocql.RequestErrReadFailure]
	err := s.do(ctx, what, likes.ErrUnavailable, n, func(ctx context.Context, on *gocql.Session, i int) error {
		err := statement(ctx, on, i)
		if failure, ok := errors.AsType[*gocql.RequestErrReadFailure](err); ok {
			aborted.Store(failure)
			return nil
		}
		return err
	})
	if aborted.Load() == nil {
		return err
	}
	const advice = "Cassandra aborted the read; no data is lost; if its log names tombstones, run `nodetool compact` after gc_grace_seconds"
	return likes.Errorf(likes.ErrOverloaded, "%s in %v: %s: %w", what, s, advice, aborted.Load())
}
