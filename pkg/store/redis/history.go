package redis

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"sync/atomic"
	"time"
)

// Every cached value is labelled with the replication id of the master that it was written to. This package calls that
// id the history.
//
// Replication is asynchronous, so a promoted replica or a restored dump may hold outdated values and leases. The
// replication id changes at every promotion and restart, and a value with another id counts as a miss.
//
// Each read pipeline starts with INFO replication. The commands of a connection run in order on one server process, so
// the reported id is valid for the reads that follow. Values read from a replica are ignored, because a replica reports
// the same id as its master.
//
// A write is labelled with the node's last known id. The writer asks the node for its id only if none is known or a
// connection has failed. A wrong label is safe, because it only causes misses.
//
// After a failover, clients do not all switch to the new master at once. A client that switches late could store an
// outdated count. To make such a count expire quickly, values get the short TTL youngTTL for a period of youngFor after a
// new id is seen. All clients switch within that period, because they reload the topology twice a second and after every
// rejected command.
const (
	youngFor = 3 * time.Second
	youngTTL = 2 * time.Second
)

// history is a node's last known replication id.
type history struct {
	label string
	// term is the owner's term, which is mixed into the label; see owner.go.
	term string
	// since is when this process first saw the label.
	since time.Time
}

// young reports whether the replication id is so new that other clients may still be using the previous master.
func (h *history) young(now time.Time) bool { return now.Sub(h.since) < youngFor }

// node holds the known state of the server at one address.
type node struct {
	name, addr string
	pipelines  pipelines
	gate       *gate
	timeout    time.Duration
	seen       atomic.Pointer[history]
	// needsRecheck is set after a connection failure, since a different server may answer next.
	needsRecheck atomic.Bool
	// oneKeyUntil is the Unix time until which scripts are sent with one key each.
	oneKeyUntil atomic.Int64
}

// known returns the node's cached replication id, or nil if the id must be read from the node first.
func (n *node) known() *history {
	h := n.seen.Load()
	if h == nil || h.term != n.gate.term() || n.needsRecheck.Load() {
		return nil
	}
	return h
}

// observe stores and returns the replication id from an INFO replication reply. It returns nil if the node is not a
// master.
func (n *node) observe(info string, now time.Time) *history {
	label, ok := parseReplication(info)
	if !ok {
		n.seen.Store(nil)
		return nil
	}
	term := n.gate.term()
	if term != "" {
		sum := sha256.Sum256([]byte(label + term))
		label = hex.EncodeToString(sum[:labelLen/2])
	}
	n.needsRecheck.Store(false)
	h := n.seen.Load()
	if h == nil || h.label != label {
		h = &history{label: label, term: term, since: now}
		n.seen.Store(h)
	}
	return h
}

// parseReplication extracts the start of the replication id from an INFO reply. ok is false unless the server is a
// master and reports a valid id.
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
