package redis

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
)

// Inspection describes the health of a Redis or Redis Cluster.
type Inspection struct {
	// Cluster is true for a Redis Cluster. Covered means that every slot is served by a master.
	Cluster, Covered bool
	// Nodes are the masters, sorted by address.
	Nodes []NodeHealth
}

// NodeHealth describes one master. Values that the user may not read are zero.
type NodeHealth struct {
	Addr, Version string
	// Old means that the version is unsupported.
	Old bool
	// Replicas is the number of connected replicas.
	Replicas int
	// Memory is the bytes in use, and MaxMemory the limit, or 0 if there is none.
	Memory, MaxMemory int64
	// Policy is maxmemory-policy. Any policy that evicts keys is safe. Under noeviction, a full server rejects new
	// values. Outdated entries are then deleted instead of updated, so reads fall back to the database.
	Policy string
	// Evicted is the number of keys evicted since the server started.
	Evicted int64
	// StaleReads is cluster-allow-reads-when-down. If it is set, a master that is cut off from the cluster keeps
	// serving reads after it has been replaced. Those reads can be staler than the contract allows.
	StaleReads bool
	// FullCoverage is cluster-require-full-coverage. If it is set, one failed master makes all others refuse their keys.
	FullCoverage bool
	// Volatile is true if the server is known to write neither an append-only file nor snapshots.
	Volatile bool
	// Offset is how far the server's clock is ahead of the local clock. It is accurate to within OffsetError.
	Offset, OffsetError time.Duration
}

// Inspect reads the health and settings of every master. It changes nothing.
func (s *Store) Inspect(ctx context.Context) (*Inspection, error) {
	found := &Inspection{Covered: true}
	var mu sync.Mutex
	err := s.each(ctx, func(ctx context.Context, n *driver.Client) error {
		h, cluster, covered, err := inspect(ctx, n)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			return err
		}
		found.Nodes = append(found.Nodes, h)
		found.Cluster = found.Cluster || cluster
		found.Covered = found.Covered && covered
		return nil
	})
	if err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "inspect %s: %w", s, err)
	}
	slices.SortFunc(found.Nodes, func(a, b NodeHealth) int { return strings.Compare(a.Addr, b.Addr) })
	return found, nil
}

func inspect(ctx context.Context, n *driver.Client) (h NodeHealth, cluster, covered bool, err error) {
	h = NodeHealth{Addr: name(n)}
	info, err := n.Info(ctx).Result()
	if err != nil {
		return h, false, false, err
	}
	h.Version = serverVersion(info)
	h.Old = checkVersion(infoField(info, "redis_version")) != nil
	h.Replicas = int(infoInt(info, "connected_slaves"))
	h.Memory = infoInt(info, "used_memory")
	h.MaxMemory = infoInt(info, "maxmemory")
	h.Policy = infoField(info, "maxmemory_policy")
	h.Evicted = infoInt(info, "evicted_keys")
	if infoField(info, "aof_enabled") == "0" {
		settings, _ := n.ConfigGet(ctx, "save").Result() // this fails for users without the CONFIG permission
		schedule, known := settings["save"]
		h.Volatile = known && schedule == ""
	}

	// Compare the server's clock with the local time halfway through the round trip.
	before := time.Now()
	now, err := n.Time(ctx).Result()
	if err != nil {
		return h, false, false, err
	}
	trip := time.Since(before)
	h.Offset = now.Sub(before.Add(trip / 2))
	h.OffsetError = trip / 2

	if infoField(info, "cluster_enabled") != "1" {
		return h, false, true, nil
	}
	state, err := n.ClusterInfo(ctx).Result()
	if err != nil {
		return h, true, false, err
	}
	// This fails for users without the CONFIG permission.
	if m, err := n.ConfigGet(ctx, "cluster-*").Result(); err == nil {
		h.StaleReads = m["cluster-allow-reads-when-down"] == "yes"
		h.FullCoverage = m["cluster-require-full-coverage"] == "yes"
	}
	covered = infoField(state, "cluster_state") == "ok" && infoInt(state, "cluster_slots_ok") == slots
	return h, true, covered, nil
}

// serverVersion returns the version to display. Valkey always reports redis_version 7.2.4.
func serverVersion(info string) string {
	if version := infoField(info, "valkey_version"); version != "" {
		return version + " (Valkey)"
	}
	return infoField(info, "redis_version")
}

// infoField returns the value of a field in an INFO or CLUSTER INFO reply, or "" if the field is missing.
func infoField(info, field string) string {
	for line := range strings.Lines(info) {
		if v, ok := strings.CutPrefix(line, field+":"); ok {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

func infoInt(info, field string) int64 {
	n, _ := strconv.ParseInt(infoField(info, field), 10, 64)
	return n
}
