package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/cassandra"
)

// cassandra checks the keyspace in the same way as a likectl server does at startup.
func (r *Report) cassandra(ctx context.Context, cfg config.Config) {
	const check = "cassandra"
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	c, err := cfg.CassandraStore()
	var found cassandra.Found
	if err == nil {
		found, err = cassandra.Inspect(ctx, c)
	}
	if err == nil {
		err = found.Refusal(c)
	}
	switch {
	case errors.Is(err, likes.ErrInvalid):
		r.bad(Fail, check, err.Error(), "the service does not start", "do what it says, then run doctor again")
	case err != nil:
		r.bad(Fail, check, err.Error(), "likes wait in the log and are not counted until it is up", "check cassandra.addrs, the network, and that the nodes run")
	default:
		if err := cassandra.CheckAccess(ctx, c); err != nil {
			r.bad(Fail, check, err.Error(), "likes or erasures wait in the log and are not applied",
				"grant SELECT and MODIFY on the keyspace, remove guardrails on timestamps, and check that a quorum of nodes is up and has disk space")
		} else {
			r.ok(check, fmt.Sprintf("%v, version %s, %d nodes in %s", c, found.Version, found.Nodes, c.Datacenter), "edges are read and written at LOCAL_QUORUM")
		}
		if filled, err := cassandra.FilledByTime(ctx, c); err == nil && !filled {
			r.bad(Warn, "cassandra index", "the index of likers by time is incomplete",
				"no like is at risk, but the latest likers are slow, and fail for large items", "likectl schema up, once every instance runs this release")
		}
		r.keyspace(c, found)
		r.snapshots(c, found)
	}
}

func (r *Report) keyspace(c cassandra.Config, found cassandra.Found) {
	const replication, commitLog = "cassandra replication", "cassandra commit log"
	n, _ := found.Replicas(c.Datacenter)
	replicas := fmt.Sprintf("%d replicas in %s", n, c.Datacenter)
	switch {
	case found.Nodes < n/2+1:
		r.bad(Fail, replication, fmt.Sprintf("%s, which has %d nodes", replicas, found.Nodes), "there is no quorum, so no like is counted", "add nodes")
	case n < 3:
		r.bad(Warn, replication, replicas, "counting stops while one node is down, and edges may be lost with its disk",
			"ALTER KEYSPACE to 3 replicas, then run a full repair")
	default:
		r.ok(replication, replicas, "one node may be down or lost")
	}
	switch {
	case found.CommitLog == "":
		r.bad(Warn, commitLog, "the node does not show commitlog_sync", "if it is periodic, a crash loses edges that were counted", "check that it is batch or group")
	case !found.Durable():
		r.bad(Warn, commitLog, "commitlog_sync is "+found.CommitLog+", which cassandra.allow_unsafe accepts", "a crash loses edges that were counted",
			"set it to batch and remove commitlog_sync_period on every node")
	default:
		r.ok(commitLog, "commitlog_sync is "+found.CommitLog+" on the node that answered", "an acknowledged write is on disk")
	}
	r.groupCommit(found)
}

func (r *Report) snapshots(c cassandra.Config, found cassandra.Found) {
	if len(found.Snapshots) == 0 {
		return
	}
	r.bad(Warn, "cassandra snapshots", "the node that answered has kept "+strings.Join(found.Snapshots, ", "), "erasures do not reach these copies",
		fmt.Sprintf("on every node, remove each name that `nodetool listsnapshots` shows, as with `nodetool clearsnapshot -t %s -- %s`", found.Snapshots[0], c.Keyspace))
}

// groupCommit warns of too few writing threads. With group commit, each of them waits for the window to end.
func (r *Report) groupCommit(found cassandra.Found) {
	const standard = 32
	fewThreads := found.ConcurrentWrites > 0 && found.ConcurrentWrites <= standard
	if found.CommitLog == "group" && fewThreads {
		r.bad(Warn, "cassandra writes", fmt.Sprintf("concurrent_writes is %d, with group commit", found.ConcurrentWrites),
			"it limits the likes that a node can store in a second; none is at risk", "set concurrent_writes: 256 on every node")
	}
}
