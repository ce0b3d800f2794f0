package redis

import (
	"strings"
	"sync/atomic"
	"time"
)

// Why a value names the history it was written in.
//
// Replication is asynchronous: a promoted replica may not have the last writes,
// and nor does a copy that was restored from a file. A value that it does have can
// be older than one that was read, and what a mark there says has been decided
// elsewhere. Every master has a replication id, a random one, which changes at
// every promotion and every start: what is labelled with another one is as good as
// not there. (A flushed node keeps its id, and has nothing that could be wrong.)
//
// Reads learn the id by INFO replication, which goes first in every pipeline. A
// connection belongs to one process and runs commands in order, so the id is that
// of the values that follow it, whatever the client believes about the cluster.
// INFO of a replica tells the master's id; a node that does not say role:master
// therefore has no values.
//
// Writes are labelled with the id that the node was last seen with, and ask for it
// first only where none is known or a connection has failed since. A wrong label
// is safe: its value is a miss for every reader, and what the script takes for
// missing, or removes, is a miss too.
//
// Clients do not change over to a promoted replica at the same instant. Until all
// have, some write to it and some still read and mark what the old master has, and
// a count that one of those fills in may be older than what the others know. So a
// history that this process has known for less than youngFor only gets values that
// end after youngTTL. With a state of the cluster that is half a second old at most
// and reloaded at every refusal, clients take less than that.
const (
	youngFor = 3 * time.Second
	youngTTL = 2 * time.Second
)

// history is what a node was last seen in.
type history struct {
	label string
	// since is when this process saw the label first, without a break.
	since time.Time
}

// young says whether clients may still be changing over to this history.
func (h *history) young(now time.Time) bool { return now.Sub(h.since) < youngFor }

// node is what this process knows of the server at one address.
type node struct {
	name, addr string
	seen       atomic.Pointer[history]
	// doubt is set by a failed connection: the server may be another one when it
	// answers again.
	doubt atomic.Bool
	// oneKeyUntil is the Unix time before which it gets no script with several keys.
	oneKeyUntil atomic.Int64
	tracker     tracker
}

// known returns the history to write in, or nil if the node has to be asked.
func (n *node) known() *history {
	if n.doubt.Load() {
		return nil
	}
	return n.seen.Load()
}

// observe takes in an answer to INFO replication. It returns nil if the node is no
// master.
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
	label = strings.Clone(id[:labelLen]) // not the whole answer
	_, ok = parseWord(label)
	return label, ok
}
