package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
)

// noRedis describes the effect of a cache outage at a tier.
func noRedis(tier int) string {
	if tier > 2 {
		return "counts and memberships come from the databases, a little later than the log; nothing is lost"
	}
	return "reads go to the database, which is exact but slower; nothing is lost"
}

// redis checks the cache. All cached data can be rebuilt, so a problem is only a
// warning unless it prevents startup.
func (r *Report) redis(ctx context.Context, cfg config.Config) {
	const check = "redis"
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()

	c := cfg.Redis.Store()
	c.Passive = true
	s, err := redis.Open(ctx, c)
	if err != nil {
		r.bad(Fail, check, err.Error(), noStart, "check redis.addrs, the credentials, redis.ca_file and redis.sentinel, and that it is Redis 7 or newer")
		return
	}
	defer func() { _ = s.Close() }()

	found, err := s.Inspect(ctx)
	if err == nil {
		err = s.Ping(ctx)
	}
	if err == nil && found.Covered {
		cell := make([]store.CacheEntry, 1)
		s.Get(ctx, []store.CacheKey{{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}}, cell)
		err = cell[0].Err
	}
	if err != nil {
		r.bad(Warn, check, err.Error(), noRedis(cfg.Tier), "check redis.addrs, the network, the user's ACL, and that every node runs")
		return
	}

	if _, separate := cfg.FilterRedis(); cfg.Needs().Registers && cfg.Filter.Enabled && !separate {
		r.filterCommands(ctx, s)
	}
	r.cluster(cfg.Tier, found)
	r.coverage(found)
	for _, n := range found.Nodes {
		r.node(cfg.Tier, n)
	}
}

func (r *Report) cluster(tier int, found *redis.Inspection) {
	const check = "redis"
	replicas, versions := 0, make([]string, 0, len(found.Nodes))
	for _, n := range found.Nodes {
		replicas += n.Replicas
		versions = append(versions, n.Version)
	}
	slices.Sort(versions)
	version := strings.Join(slices.Compact(versions), ", ")
	text := fmt.Sprintf("one server, version %s, %d replicas", version, replicas)
	if found.Cluster {
		text = fmt.Sprintf("a cluster of %d masters, version %s, %d replicas", len(found.Nodes), version, replicas)
	}
	switch {
	case !found.Covered:
		r.bad(Warn, check, text+", slots without a master", noRedis(tier), "redis-cli --cluster check HOST:PORT")
	case replicas < len(found.Nodes):
		r.bad(Warn, check, text, "a master without a replica stays down until it is restarted; meanwhile "+noRedis(tier), "add replicas, unless Postgres can carry all reads meanwhile")
	default:
		r.ok(check, text, "reachable; everything in it can be rebuilt from the database")
	}
}

func (r *Report) coverage(found *redis.Inspection) {
	var strict []string
	for _, n := range found.Nodes {
		if n.FullCoverage {
			strict = append(strict, n.Addr)
		}
	}
	if len(strict) > 0 && len(found.Nodes) > 1 {
		r.bad(Warn, "redis cluster-require-full-coverage", "yes on "+strings.Join(strict, ", "),
			"while one master is down, the others refuse their keys too", "set it to no on every node")
	}
}

func (r *Report) node(tier int, n redis.NodeHealth) {
	check := "redis " + n.Addr
	memory := size(n.Memory) + " in use, no maxmemory"
	if n.MaxMemory > 0 {
		memory = fmt.Sprintf("%s of %s in use, %s, %d keys evicted since its start", size(n.Memory), size(n.MaxMemory), n.Policy, n.Evicted)
	}
	switch {
	case n.StaleReads:
		r.bad(Warn, check, "cluster-allow-reads-when-down yes", "a master that is cut off keeps serving reads: counts may be staler than promised", "set it to no")
	case n.MaxMemory == 0:
		r.bad(Warn, check, memory, "it grows until the machine kills it; then "+noRedis(tier), "set maxmemory, and maxmemory-policy allkeys-lru")
	case n.Policy == "noeviction":
		r.bad(Warn, check, memory, "once it is full it accepts no new keys, and "+noRedis(tier), "set maxmemory-policy allkeys-lru: every key can be read again")
	default:
		r.ok(check, memory, "what is evicted is read from the database again")
	}
	if n.Offset.Abs()-n.OffsetError > maxOffset {
		r.bad(Warn, check+" clock", fmt.Sprintf("%v against this machine's", n.Offset), "rate limits use this clock; they stay correct", "run an NTP client on both machines")
	}
}
