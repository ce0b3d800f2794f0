package redis

import (
	"strings"
	"sync/atomic"
	"time"
)

// Every value is labelled with its master's replication id, called its history here.
//
// Replication is asynchronous, so a promoted replica or a restored dump may hold outdated values and leases. The
// replication id changes at every promotion and restart, and a value with another id counts as a miss.
//
// Each read pipeline starts with INFO replication. A connection runs commands in order on one process, so that id
// applies to the values that follow. A replica reports its master's id, so only values from a master are used.
//
// Writes use the node's last known id, and refresh it only if it is unknown or a connection has failed. A wrong label
// is safe, because it only causes misses.
//
// Clients do not all switch to a promoted replica at once, and a late one could store an outdated count. For youngFor
// after a history is first seen, values therefore expire after youngTTL. Clients switch sooner than that, since they
// reload the topology twice a second and after every rejection.
const (
	youngFor = 3 * time.Second
	youngTTL = 2 * time.Second
)

// history is a node's last known replication id.
type history struct {
	label string
	// since is when this process first saw the label.
	since time.Time
}

// young says whether clients may still be changing over to this history.
func (h *history) young(now time.Time) bool { return now.Sub(h.since) < youngFor }

// node holds the known state of the server at one address.
type node struct {
	name, addr string
	seen       atomic.Pointer[history]
	// doubt is set after a connection failure, since a different server may answer next.
	doubt atomic.Bool
	// oneKeyUntil is the Unix time until which scripts are sent with one key each.
	oneKeyUntil atomic.Int64
	tracker     tracker
}

// known returns the history with which to label writes, or nil if the node must be queried first.
func (n *node) known() *history {
	if n.doubt.Load() {
		return nil
	}
	return n.seen.Load()
}

// observe processes an INFO replication reply. It returns nil if the node is not a master.
func (n *node) observe(info string, now time.Time) *history {
	label, ok := parseReplication(info)
	if !ok {
		n.seen.Store(nil)
		return nil
	}
	n.doubt.Store(false)
	h := n.seen.Load()
	if h == nil || h.label != label {
		h = &history{label: label, since: now}
		n.seen.Store(h)
	}
	return h
}

// parseReplication returns a master's label: the beginning of its replication id.
func parseReplication(info string) (label string, ok bool) {
	if !strings.Contains(info, "role:master\r\n") {
		return "", false
	}
	_, id, _ := strings.Cut(info, "master_replid:")
	if len(id) < labelLen {
		return "", false
	}
	label = strings.Clone(id[:labelLen]) // do not retain the whole reply
	_, ok = parseWord(label)
	return label, ok
}
