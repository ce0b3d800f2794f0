package redis

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
	"github.com/redis/go-redis/v9/push"

	"likectl/pkg/internal/capped"
	"likectl/pkg/store"
)

const (
	// maxTracked is the maximum number of counts that this process caches for one Redis node. Each count takes about 100 bytes.
	maxTracked = 1 << 18
	// trackedFor is how long this process caches a count before reading it from Redis again. The new read keeps Redis
	// from evicting the key, and detects an expiry that Redis has not reported. trackedFor is also the longest wait
	// before a failed tracker reconnects.
	trackedFor = time.Minute
	// trackedFrom is how long this process waits after a Redis failover before it caches counts in memory again. Just
	// after a failover, Redis may hold outdated values, which have a short TTL (see history.go). Redis reports expired
	// keys late, so a copy in memory would stay outdated beyond that TTL.
	trackedFrom = youngFor + youngTTL + time.Second
	// maxIdle is how long a tracker stays open when its node is no longer read, as happens to a former master.
	maxIdle = 10 * time.Minute
)

// tracker is an in-process cache of the counts on one Redis node. It fetches the counts over a single connection with
// CLIENT TRACKING. When a fetched key changes, Redis sends an invalidation, and the tracker drops the count.
// Invalidations and replies arrive in order. Once a reply has arrived, all earlier changes have therefore been reported,
// and the remaining counts match Redis.
//
// The driver's own client-side cache supports neither clusters nor pipelines, and does not wait for pending invalidations.
type tracker struct {
	mu     sync.Mutex     // also held in push handlers, which run inside a command
	client *driver.Client // nil before the first read and after a failure
	until  time.Time      // when to clear the cache, or to reconnect after a failure
	idle   *time.Timer
	label  string // the node's replication id when the counts were read
	seed   maphash.Seed
	// counts is indexed by a hash of the Redis key. A zero entry is a placeholder for a count that is still being read.
	counts *capped.Map[uint64, trackedCount]
	// shared lists the numbers of the counters that have been read. One Redis key may hold all counts of an item, so
	// the counts map is indexed by the key's hash plus the counter's number. When Redis invalidates a key, the entry
	// for each listed number is deleted.
	shared []uint64
}

type trackedCount struct {
	key store.Key
	store.CellValue
}

// getTracked is like get, for frequently read counts.
func (s *Store) getTracked(ctx context.Context, g *group[getCell], keys []store.CellKey, out []store.Cell) {
	t := &g.node.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	usable := s.catchUp(ctx, t, g)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	if !usable {
		s.get(ctx, g, out)
		return
	}
	counter := func(i int) store.Key { return store.KeyOf(keys[i]) }
	unknown := 0
	t.counts.Prefetch(len(g.at), func(n int) uint64 { return t.nameOf(g.cells[n]) })
	for n, i := range g.at {
		if name := t.nameOf(g.cells[n]); keys[i].User == 0 {
			if c, _ := t.counts.Get(name); c.key == counter(i) {
				out[i] = store.Cell{CellValue: c.CellValue, Present: true}
				continue
			}
			if t.counts.Len() < maxTracked {
				t.counts.Put(name, trackedCount{})
			}
		}
		g.at[unknown], g.cells[unknown], g.cells[n] = i, g.cells[n], g.cells[unknown]
		unknown++
	}
	if g.at = g.at[:unknown]; unknown == 0 {
		return
	}
	g.client = t.client
	s.get(ctx, g, out)
	for n, i := range g.at {
		// Cache the value only if its placeholder is still there. An invalidation may have arrived after the reply.
		name := t.nameOf(g.cells[n])
		if _, unchanged := t.counts.Get(name); unchanged && out[i].Present {
			t.counts.Put(name, trackedCount{counter(i), out[i].CellValue})
		}
	}
}

// catchUp processes pending invalidations, and reports whether the tracker is usable.
func (s *Store) catchUp(ctx context.Context, t *tracker, g *group[getCell]) bool {
	now := time.Now()
	if now.After(t.until) {
		if t.until = now.Add(trackedFor); t.client == nil {
			t.open(g.client.Options(), s.cfg)
		}
		t.counts.Clear()
	}
	if t.client == nil {
		return false
	}
	t.idle.Reset(maxIdle)
	ctx, cancel := context.WithTimeout(ctx, dialFactor*s.cfg.Timeout) // the connection may have to be opened
	defer cancel()
	p := t.client.Pipeline()
	info := p.Info(ctx, "replication")
	probe := p.HGet(ctx, g.cells[0].key, valueField) // a master cut off from its cluster rejects only commands with keys
	_, err := p.Exec(ctx)
	var h *history
	if info.Val() != "" {
		h = g.node.observe(info.Val(), now)
	}
	if h == nil {
		s.cfg.Logger.DebugContext(ctx, "redis does not track keys for now, so all counts in use are read every second", "redis", g.node.name, "error", err)
		_ = t.close() // the connection is broken
		return false
	}
	if h.label != t.label {
		t.counts.Clear()
		t.label = h.label
	}
	return now.Sub(h.since) >= trackedFrom && (probe.Err() == nil || unlessMissing(probe.Err()) == nil)
}

// open makes the client, which has a single connection.
func (t *tracker) open(of *driver.Options, c Config) {
	t.seed, t.counts = maphash.MakeSeed(), capped.New[uint64, trackedCount](maxTracked, nil)
	t.idle = time.AfterFunc(maxIdle, func() { _ = t.end() }) // a timer has no caller to report the error to
	reports := push.NewProcessor()
	_ = reports.RegisterHandler("invalidate", t, true) // fails only for a duplicate handler
	t.client = driver.NewClient(&driver.Options{
		Addr: of.Addr, Username: c.Username, Password: c.Password, Dialer: of.Dialer,
		Protocol: 3, PushNotificationProcessor: reports,
		OnConnect: func(ctx context.Context, conn *driver.Conn) error {
			t.counts.Clear() // invalidations were lost with the previous connection
			// Insist on RESP 3. The driver may fall back to RESP 2, where Redis accepts tracking but sends no invalidations.
			if err := conn.Hello(ctx, 3, "", "", "").Err(); err != nil {
				return err
			}
			return cmp.Or(conn.Do(ctx, "client", "tracking", "on").Err(), setName(ctx, conn))
		},
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}, DisableIdentity: true,
		DialTimeout: of.DialTimeout, DialerRetries: 1, ReadTimeout: of.DialTimeout, WriteTimeout: of.DialTimeout, ContextTimeoutEnabled: true,
		MaxRetries: -1, PoolSize: 1, MaxActiveConns: 1, PipelinePoolSize: -1,
	})
}

// HandlePushNotification drops invalidated keys. A message without keys means that Redis was flushed.
func (t *tracker) HandlePushNotification(_ context.Context, _ push.NotificationHandlerContext, report []any) error {
	keys, _ := report[len(report)-1].([]any)
	if len(keys) == 0 {
		t.counts.Clear()
	}
	for _, key := range keys {
		name, _ := key.(string)
		for _, counter := range t.shared {
			t.counts.Delete(t.hash(name) + counter)
		}
	}
	return nil
}

func (t *tracker) nameOf(c *getCell) uint64 {
	counter := uint64(c.shared) //nolint:gosec // counter numbers are not negative
	if !slices.Contains(t.shared, counter) {
		t.shared = append(t.shared, counter)
	}
	return t.hash(c.key) + counter
}

func (t *tracker) hash(name string) uint64 { return maphash.String(t.seed, name) }

func (t *tracker) close() error {
	client := t.client
	if t.client, t.counts = nil, nil; client == nil {
		return nil
	}
	t.idle.Stop()
	return client.Close()
}

// end takes the lock and calls close.
func (t *tracker) end() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.close()
}

// closeTrackers closes the trackers' connections.
func (s *Store) closeTrackers() (err error) {
	s.mu.Lock()
	nodes := maps.Clone(s.nodes)
	s.mu.Unlock()
	for _, n := range nodes {
		err = errors.Join(err, n.tracker.end())
	}
	return err
}
