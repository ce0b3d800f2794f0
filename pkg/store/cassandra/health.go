package cassandra

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocql/gocql"

	"likectl/pkg/base/retry"
)

// A hung node keeps its connections open, so the driver keeps choosing it, even for retries. The store therefore
// probes the nodes, and avoids a node that does not respond while others do. The driver's speculative execution
// is not used, because it would double the load on a cluster that is merely slow.

const probeEvery, probeTimeout = 200 * time.Millisecond, 500 * time.Millisecond

var errNodeHangs = errors.New("a node stopped responding")

// health holds the result of the latest round of node probes.
type health struct {
	hung []string // host ids of the nodes that do not respond
	// valid is cancelled as soon as one more node is found to hang, so that running statements can be retried.
	valid context.Context
}

// onlyHost is the context key that sends a statement to one node.
type onlyHost struct{}

// avoidHung is a host selection policy that skips unresponsive nodes.
type avoidHung struct {
	gocql.HostSelectionPolicy
	health *atomic.Pointer[health]
}

func (p avoidHung) Pick(q gocql.ExecutableQuery) gocql.NextHost {
	if q == nil {
		return p.HostSelectionPolicy.Pick(nil)
	}
	only, pinned := q.Context().Value(onlyHost{}).(string)
	h := p.health.Load()
	if !pinned && (h == nil || len(h.hung) == 0) {
		return p.HostSelectionPolicy.Pick(q)
	}
	// Do not route by token: the driver might prepare the statement on the hung node to find its routing key.
	next := p.HostSelectionPolicy.Pick(nil)
	return func() gocql.SelectedHost {
		for host := next(); host != nil; host = next() {
			if id := host.Info().HostID(); id == only || !pinned && !slices.Contains(h.hung, id) {
				return host
			}
		}
		return nil
	}
}

// watch probes the nodes until the context ends.
func (s *Store) watch(ctx context.Context) {
	var hung []string
	for ctx.Err() == nil {
		valid, interrupt := context.WithCancel(ctx)
		s.health.Store(&health{hung, valid})
		for worse := false; !worse && retry.Sleep(ctx, probeEvery) == nil; {
			now := s.hungNodes(ctx, hung)
			worse = slices.ContainsFunc(now, func(id string) bool { return !slices.Contains(hung, id) })
			if len(hung) > 0 && len(now) == 0 {
				s.cfg.logger().InfoContext(ctx, "all cassandra nodes are used again")
			}
			hung = now
			s.health.Store(&health{hung, valid})
		}
		if interrupt(); ctx.Err() == nil {
			s.cfg.logger().WarnContext(ctx, "cassandra nodes do not respond; the others are used until they do", "host_ids", hung)
		}
	}
}

// toProbe chooses the nodes to probe. Normally it returns the first few nodes and those already known to hang. It returns
// all nodes only after a statement was slow. If every process always probed every node, the load on each node would grow
// with the number of processes.
func (s *Store) toProbe(all, hung []string) []string {
	const few = 8
	if s.slow.Swap(false) || len(all) <= few {
		return all
	}
	return append(all[:few], slices.DeleteFunc(all[few:], func(id string) bool { return !slices.Contains(hung, id) })...)
}

// hungNodes returns the nodes that fail a probe. If every probed node fails, it returns nil.
func (s *Store) hungNodes(ctx context.Context, before []string) (hung []string) {
	on := s.session.Load()
	if on == nil {
		return nil
	}
	var all []string
	next := (*s.policy.Load()).Pick(nil)
	for host := next(); host != nil; host = next() {
		all = append(all, host.Info().HostID())
	}
	if all = s.toProbe(all, before); len(all) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	failed := make([]error, len(all))
	var probes sync.WaitGroup
	for i, id := range all {
		probes.Go(func() {
			failed[i] = on.Query("SELECT key FROM system.local WHERE key = 'local'").Consistency(gocql.One).WithContext(context.WithValue(ctx, onlyHost{}, id)).Exec()
		})
	}
	probes.Wait()
	for i, id := range all {
		if failed[i] != nil && slices.Contains(failed, nil) {
			hung = append(hung, id)
		}
	}
	return hung
}

// retryIfNodeHangs calls the given function. If a node hangs meanwhile, the call is cancelled and retried once, instead
// of waiting for the timeout.
func (s *Store) retryIfNodeHangs(ctx context.Context, statements func(context.Context) error) error {
	if h := s.health.Load(); h != nil {
		first, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		defer context.AfterFunc(h.valid, func() { cancel(errNodeHangs) })() //nolint:contextcheck // h.valid only signals a hung node
		if err := statements(first); err == nil || !errors.Is(context.Cause(first), errNodeHangs) {
			return err
		}
	}
	return statements(ctx)
}
