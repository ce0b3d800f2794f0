package redis

import (
	"context"
	_ "embed" // the script
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/cache/capped"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var (
	//go:embed order.lua
	orderLua string
	//go:embed put.lua
	putLua    string
	putScript = driver.NewScript(orderLua + putLua)
	//go:embed recent.lua
	recentLua    string
	recentScript = driver.NewScript(orderLua + recentLua)
)

// Store is the shared cache on one Redis or Redis Cluster.
type Store struct {
	client    *driver.ClusterClient
	cfg       Config
	dialer    *dialer
	sentinels sentinels
	// base is the context stored in reused commands. Deadlines come from the
	// pipeline's context.
	base context.Context
	// nodes holds every past and present master, by address.
	nodes map[string]*node
	mu    sync.Mutex

	// standalone is set once the server is known not to be a cluster.
	standalone atomic.Bool
	// masters is a checksum of a cluster's masters. servers identifies them together with the log of changed counts.
	masters atomic.Uint32
	servers atomic.Pointer[history]
	ranges  atomic.Pointer[[]driver.ClusterSlot]
	health  breaker.Nodes
	large   largeSets
	gate    gate

	announced, polled byteRate
	logDeletions      *coalesce.Reader[string, struct{}]
	// failedPolls counts the reads of the log of changed counts that have failed in a row.
	failedPolls atomic.Int64

	gets, marks, puts, drops sync.Pool
}

var _ store.SharedCache = (*Store)(nil)

// Open connects to Redis. It fails only on problems that need an operator: bad
// configuration, rejected credentials or an old server. If Redis is down it
// logs a warning, and calls fail until Redis is up.
func Open(ctx context.Context, c Config) (*Store, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	driver.SetLogger(driverLog{c.Logger})

	d, err := c.dialer()
	if err != nil {
		return nil, err
	}
	s := &Store{
		cfg: c, dialer: d,
		base:  context.WithoutCancel(ctx),
		nodes: make(map[string]*node),
		large: largeSets{texts: capped.New[likes.UserID](maxLargeSets, func(text string) int { return len(text) })},
	}

	options := clusterOptions(c, d)
	if c.SentinelMaster != "" {
		s.standalone.Store(true)
		s.sentinels = newSentinels(c, options)
		options.Addrs, options.ClusterSlots = nil, s.sentinels.slots
	}
	s.client = driver.NewClusterClient(options)
	s.client.OnNewNode(func(n *driver.Client) {
		n.AddHook(singleHook{client: n, singleAddr: len(c.Addrs) == 1, standalone: &s.standalone, masters: &s.masters, ranges: &s.ranges})
		n.AddHook(downHook{node: name(n), health: &s.health})
	})

	s.logDeletions = s.newLogDeletions()
	s.gets.New = func() any { return &batch[getEntry]{fresh: s.newGet} }
	s.marks.New = func() any { return &batch[leaseEntry]{fresh: s.newMark} }
	s.puts.New = func() any { return &batch[putEntry]{fresh: func() *putEntry { return new(putEntry) }} }
	s.drops.New = func() any { return &batch[dropEntry]{fresh: s.newDrop} }

	switch err := s.start(ctx); {
	case err == nil:
	case isTemporary(err):
		c.Logger.WarnContext(ctx, "redis is down; reads go to the database until it is back", "redis", s.String(), "error", err)
	default:
		return nil, errors.Join(likes.Errorf(likes.ErrUnavailable, "open %s: %w", s, err), s.Close())
	}
	return s, nil
}

// start checks each master and loads the script.
func (s *Store) start(ctx context.Context) error {
	return s.each(ctx, func(ctx context.Context, n *driver.Client) error {
		info, err := n.Info(ctx, "server").Result()
		if err != nil {
			return err
		}
		if infoField(info, "redis_mode") == "sentinel" || infoField(info, "server_mode") == "sentinel" {
			return errSentinel
		}
		if err := checkVersion(infoField(info, "redis_version")); err != nil {
			return err
		}
		if s.cfg.Passive {
			// No script has this hash. SCRIPT EXISTS would need a right that servers do not.
			if err := n.EvalSha(ctx, "none", nil).Err(); err == nil || !noScript(err) {
				return err
			}
			return nil
		}
		return putScript.Load(ctx, n).Err()
	})
}

// each runs f on all masters concurrently, under a timeout, and joins the errors. It fails if there are no masters.
func (s *Store) each(ctx context.Context, f func(context.Context, *driver.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, dialFactor*s.cfg.Timeout) // connections may have to be opened first
	defer cancel()
	var mu sync.Mutex
	var all []error
	asked := 0
	reloading := ctx
	if s.ranges.Load() != nil { // the driver first asks a random node, which may be silent, and else uses the known masters
		reloading, cancel = context.WithTimeout(ctx, s.cfg.Timeout)
		defer cancel()
	}
	err := s.client.ForEachMaster(reloading, func(_ context.Context, n *driver.Client) error {
		err := f(ctx, n)
		mu.Lock()
		defer mu.Unlock()
		asked++
		if err != nil {
			all = append(all, &nodeError{name(n), err})
		}
		return nil
	})
	if err == nil && asked == 0 {
		err = errNoSlots
	}
	return errors.Join(append(all, err)...)
}

// Close closes the connections.
func (s *Store) Close() error {
	return errors.Join(s.client.Close(), s.sentinels.close())
}

// String names the server, without user and password.
func (s *Store) String() string { return "redis " + strings.Join(s.cfg.Addrs, ",") }

// Client returns the underlying Redis client, so that other packages can store their own data. Their keys must not
// start with Config.Prefix followed by "c:" or "e:", which the cache uses.
func (s *Store) Client() driver.UniversalClient { return s.client }

// Ping checks that every master responds and is still a master, and that no other store owns the cache.
func (s *Store) Ping(ctx context.Context) error {
	err := s.each(ctx, s.pingMaster)
	if err == nil {
		err = s.gate.refusal()
	}
	if err != nil {
		s.client.ReloadState(ctx)
		return likes.Errorf(likes.ErrUnavailable, "ping %s: %w", s, err)
	}
	return nil
}

func (s *Store) pingMaster(ctx context.Context, n *driver.Client) error {
	info, err := n.Info(ctx, "replication").Result()
	if _, master := parseReplication(info); err != nil || master {
		return err
	}
	if infoField(info, "role") == "master" {
		return errNoHistory
	}
	s.dialer.drop(n.Options().Addr)
	return errReplica
}

// Now returns the time on the Redis server. In a cluster, it asks the master that owns one fixed key. The time thus comes
// from the same machine until that master is replaced.
func (s *Store) Now(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	n, err := s.client.MasterForKey(ctx, s.cfg.Prefix+"clock")
	if err != nil {
		return time.Time{}, likes.Errorf(likes.ErrUnavailable, "read the clock of %s: %w", s, err)
	}
	now, err := n.Time(ctx).Result()
	if err != nil {
		s.client.ReloadState(ctx)
		return time.Time{}, likes.Errorf(likes.ErrUnavailable, "read the clock of redis %s: %w", name(n), err)
	}
	return now, nil
}

// node returns the known state of a client's server.
func (s *Store) node(c *driver.Client) *node {
	addr := c.Options().Addr
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[addr]
	if n == nil {
		n = &node{name: name(c), addr: addr, timeout: s.cfg.Timeout, gate: &s.gate}
		s.nodes[addr] = n
	}
	return n
}

// name returns a server's address as the cluster reports it.
func name(c *driver.Client) string {
	if o := c.Options(); o.NodeAddress != "" {
		return o.NodeAddress
	}
	return c.Options().Addr
}
