package doctor

import (
	"context"
	"fmt"
	"strings"

	"likectl/pkg/store/redis"
)

const (
	filtersCheck = "redis filters"
	noFilters    = "there are no Bloom filters, so every first like reads Cassandra; nothing is lost"
)

// filterRedis checks the Redis that holds only the Bloom filters.
func (r *Report) filterRedis(ctx context.Context, c redis.Config, maxBytes int64) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	c.Passive = true
	s, err := redis.Open(ctx, c)
	if err != nil {
		r.bad(Fail, filtersCheck, err.Error(), noStart, "check redis.filter_addrs and redis.filter_password, and that it is Redis 7 or newer")
		return
	}
	defer func() { _ = s.Close() }()
	found, err := s.Inspect(ctx)
	if err == nil {
		err = s.Ping(ctx)
	}
	if err != nil {
		r.bad(Warn, filtersCheck, err.Error(), noFilters, "check redis.filter_addrs, the network, the user's ACL, and that every node runs")
		return
	}
	if !found.Covered {
		r.bad(Warn, filtersCheck, "slots without a master", noFilters, "redis-cli --cluster check HOST:PORT")
		return
	}
	r.filterCommands(ctx, s)
	for _, n := range found.Nodes {
		r.filterNode(n, 2*maxBytes/int64(len(found.Nodes)))
	}
}

func (r *Report) filterCommands(ctx context.Context, s *redis.Store) {
	denied, _ := s.DeniedBlockCommands(ctx) // some hosted services cannot tell
	if len(denied) > 0 {
		r.bad(Warn, filtersCheck, "the user may not run "+strings.Join(denied, ", "), noFilters, "add +"+strings.Join(denied, " +")+" to the user's ACL")
	}
}

// filterNode checks one master. A rebuild needs room for the old filters and the new ones.
func (r *Report) filterNode(n redis.NodeHealth, needed int64) {
	check := filtersCheck + " " + n.Addr
	switch {
	case n.Volatile:
		r.bad(Warn, check, "no persistence", "after its restart, the filters are rebuilt from a scan of all edges", "set appendonly yes")
	case n.MaxMemory > 0 && n.MaxMemory < needed:
		r.bad(Warn, check, fmt.Sprintf("maxmemory is %s, and a rebuild may need %s", size(n.MaxMemory), size(needed)),
			"filters that do not fit are lost, and their likes read Cassandra", "raise maxmemory, or lower filter.max_bytes")
	default:
		r.ok(check, size(n.Memory)+" in use", "reachable; after an outage, the filters catch up from the log")
	}
}
