package redis

import (
	"context"
	"errors"
	"strconv"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/store"
)

// HeartbeatsByDatabase returns a heartbeat store that uses one Redis key per database, so that adding databases does not make
// any key larger. Earlier releases of likectl read only the key of the first database. To support them, all heartbeats
// are written to that key for as long as the split function returns false.
func (s *Store) HeartbeatsByDatabase(databases int, split func() bool) store.Heartbeats {
	b := splitHeartbeats{s: s, split: split, keys: []string{s.heartbeatsKey()}}
	for n := 1; n < databases; n++ {
		b.keys = append(b.keys, s.heartbeatsKey()+":"+strconv.Itoa(n))
	}
	return b
}

type splitHeartbeats struct {
	s     *Store
	split func() bool
	keys  []string
}

// Heartbeat stores heartbeats, which must all belong to the same database.
func (b splitHeartbeats) Heartbeat(ctx context.Context, heartbeats []store.Heartbeat) error {
	if len(heartbeats) == 0 || !b.split() {
		return b.s.Heartbeat(ctx, heartbeats)
	}
	return b.s.heartbeatIn(ctx, b.keys[heartbeats[0].Database], heartbeats)
}

// Heartbeats returns the heartbeats from all readable keys, and fails only if no key can be read. A partial result is safe,
// because readers bypass the cache for a database that has no heartbeats.
func (b splitHeartbeats) Heartbeats(ctx context.Context) (all []store.Heartbeat, _ error) {
	ctx, cancel := context.WithTimeout(ctx, b.s.cfg.Timeout)
	defer cancel()
	reads := make([]*driver.MapStringStringCmd, len(b.keys))
	errs := make([]error, len(b.keys))
	nodes := batch[struct{}]{fresh: func() *struct{} { return nil }}
	nodes.splitNamed(ctx, b.s, len(b.keys), func(to []byte, i int) []byte { return append(to, b.keys[i]...) },
		func(_ *struct{}, i int, key string) { reads[i] = driver.NewMapStringStringCmd(ctx, "hgetall", key) },
		func(i int, err error) { errs[i] = readErr("cluster", err) })
	nodes.run(func(g *group[struct{}]) {
		for _, i := range g.at {
			g.cmds = append(g.cmds, reads[i])
		}
		g.exec(ctx)
		for _, i := range g.at {
			if err := reads[i].Err(); err != nil {
				errs[i] = b.s.readFailed(ctx, g.node, err, new(errorCache))
			}
		}
	})
	failed := errors.Join(errs...)
	for i, read := range reads {
		if errs[i] == nil {
			all, failed = append(all, parseHeartbeats(read.Val())...), nil
		}
	}
	return all, failed
}
