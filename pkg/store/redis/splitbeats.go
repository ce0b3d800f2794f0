package redis

import (
	"context"
	"errors"
	"strconv"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/store"
)

// BeatsByDatabase returns heartbeats with a key for each database, so that no key grows with the
// service. Until split reports true, all are written to the first key, where older versions read them.
func (s *Store) BeatsByDatabase(databases int, split func() bool) store.Beats {
	b := splitBeats{s: s, split: split, keys: []string{s.beatsKey()}}
	for n := 1; n < databases; n++ {
		b.keys = append(b.keys, s.beatsKey()+":"+strconv.Itoa(n))
	}
	return b
}

type splitBeats struct {
	s     *Store
	split func() bool
	keys  []string
}

// Beat takes the heartbeats of one database.
func (b splitBeats) Beat(ctx context.Context, beats []store.Beat) error {
	if len(beats) == 0 || !b.split() {
		return b.s.Beat(ctx, beats)
	}
	return b.s.beatIn(ctx, b.keys[beats[0].Cluster], beats)
}

// Beats fails only if no key can be read. A database without heartbeats just bypasses the cache.
func (b splitBeats) Beats(ctx context.Context) (all []store.Beat, _ error) {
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
				errs[i] = b.s.readFailed(ctx, g.node, err, new(shared))
			}
		}
	})
	failed := errors.Join(errs...)
	for i, read := range reads {
		if errs[i] == nil {
			all, failed = append(all, parseBeats(read.Val())...), nil
		}
	}
	return all, failed
}
