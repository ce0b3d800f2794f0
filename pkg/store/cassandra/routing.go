package cassandra

import (
	"encoding/binary"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
)

// A request costs Cassandra more than a row does, and a batch of likes has only one row for most partitions. Several
// partitions therefore share a request. Only partitions on the same node are combined, so that sharing causes no extra
// forwarding between nodes.

// sharedPartitions and sharedRows limit the size of a request that covers several partitions. Cassandra warns of a
// batch with over 10 partitions or 5 KiB.
const sharedPartitions, sharedRows = 10, 24

// routingKey returns the partition key in Cassandra's encoding. Each column is written as its length, its value and a zero byte.
//
//nolint:gosec // the conversions keep the bit patterns
func (p stripe) routingKey() []byte {
	b := binary.BigEndian.AppendUint16(append(make([]byte, 0, 26), 0, 2), uint16(p.Counter))
	b = binary.BigEndian.AppendUint16(append(b, 0, 0, 2), uint16(p.Item.Type))
	b = binary.BigEndian.AppendUint64(append(b, 0, 0, 8), uint64(p.Item.ID))
	return append(binary.BigEndian.AppendUint16(append(b, 0, 0, 2), uint16(p.n)), 0)
}

func userRoutingKey(user likes.UserID) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(user)) //nolint:gosec // the conversion keeps the bit pattern
}

// nodeOf returns the node to which the driver would send a request for a partition, or nil. The result may be
// outdated by the time the request is sent. That is harmless, because any node can serve any request.
func (s *Store) nodeOf(routingKey []byte) *gocql.HostInfo {
	on, policy := s.session.Load(), s.policy.Load()
	if on == nil || policy == nil {
		return nil
	}
	q := on.Query("").RoutingKey(routingKey)
	defer q.Release()
	if picked := (*policy).Pick(q)(); picked != nil {
		return picked.Info()
	}
	return nil
}

// combine packs the groups that [byPartition] returns into fewer requests. It combines groups only if the key function
// returns the same value for them. A combined request has at most the given number of partitions and sharedRows rows.
func combine[K comparable](groups [][]int, partitions int, key func(int) K) (requests [][]int) {
	if len(groups) < 2 || partitions < 2 {
		return groups
	}
	type request struct{ at, partitions int }
	open := map[K]request{}
	for _, g := range groups {
		k := key(g[0])
		r, ok := open[k]
		if !ok || r.partitions == partitions || len(requests[r.at])+len(g) > sharedRows {
			r, requests = request{at: len(requests)}, append(requests, nil)
		}
		requests[r.at], open[k] = append(requests[r.at], g...), request{r.at, r.partitions + 1}
	}
	return requests
}
