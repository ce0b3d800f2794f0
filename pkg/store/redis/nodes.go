package redis

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var _ store.Nodes = (*Store)(nil)

var errClusterDown = errors.New("the cluster refuses all keys, as it does with cluster-require-full-coverage yes or without a majority of masters")

// probeKey marks the context of a probe. The driver passes nothing else on to its hooks.
type probeKey struct{}

// ProbeNodes implements [store.Nodes]. In a cluster it takes up to twice the timeout, since the driver first asks any one
// node for the topology.
func (s *Store) ProbeNodes(ctx context.Context) error {
	if s.standalone.Load() {
		ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
		defer cancel()
		return s.Ping(ctx)
	}
	failed, err := s.probeMasters(ctx)
	if err == nil {
		err = s.gate.refusal()
	}
	if err != nil {
		s.health.Forget()
		return likes.Errorf(likes.ErrUnavailable, "ping %s: %s", s, err.Error())
	}
	s.health.Record(ctx, s.cfg.Logger, failed)
	return nil
}

// probeMasters returns the masters that fail, by address, or an error if all do.
func (s *Store) probeMasters(ctx context.Context) (map[string]error, error) {
	var mu sync.Mutex
	failed := map[string]error{}
	answered := false
	err := s.each(ctx, func(ctx context.Context, n *driver.Client) error {
		err := s.probeMaster(ctx, n)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			answered = true
		} else {
			failed[name(n)] = err
		}
		return err
	})
	if !answered {
		return nil, err
	}
	return failed, nil
}

func (s *Store) probeMaster(ctx context.Context, n *driver.Client) error {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, probeKey{}, true), s.cfg.Timeout)
	defer cancel()
	if err := s.pingMaster(ctx, n); err != nil {
		return err
	}
	if !s.health.Suspicious() {
		return nil
	}
	state, _ := n.ClusterInfo(ctx).Result() // the user may lack the right
	if infoField(state, "cluster_state") == "fail" {
		return errClusterDown
	}
	return nil
}

// NodesDown implements [store.Nodes]. A master is named after its lowest slot.
func (s *Store) NodesDown() map[string]time.Time {
	down := maps.Clone(s.health.Down())
	ranges := s.ranges.Load()
	if len(down) == 0 || ranges == nil {
		return nil
	}
	byStart := func(a, b driver.ClusterSlot) int { return a.Start - b.Start }
	named := map[string]time.Time{}
	for _, r := range slices.SortedFunc(slices.Values(*ranges), byStart) {
		if len(r.Nodes) == 0 {
			continue
		}
		master := r.Nodes[0].Addr
		if since, ok := down[master]; ok {
			named["slot-"+strconv.Itoa(r.Start)] = since
			delete(down, master)
		}
	}
	return named
}

// downHook refuses the commands for a master that is down.
type downHook struct {
	node   string
	health *breaker.Nodes
}

func (h downHook) refuses(ctx context.Context) bool {
	return h.health.IsDown(h.node) && ctx.Value(probeKey{}) == nil
}

func (downHook) DialHook(next driver.DialHook) driver.DialHook { return next }

func (h downHook) ProcessHook(next driver.ProcessHook) driver.ProcessHook {
	return func(ctx context.Context, cmd driver.Cmder) error {
		if h.refuses(ctx) {
			return breaker.ErrNodeDown
		}
		return next(ctx, cmd)
	}
}

func (h downHook) ProcessPipelineHook(next driver.ProcessPipelineHook) driver.ProcessPipelineHook {
	return func(ctx context.Context, cmds []driver.Cmder) error {
		if !h.refuses(ctx) {
			return next(ctx, cmds)
		}
		for _, cmd := range cmds {
			cmd.SetErr(breaker.ErrNodeDown)
		}
		return breaker.ErrNodeDown
	}
}
