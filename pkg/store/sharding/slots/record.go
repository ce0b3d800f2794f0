package slots

import (
	"encoding/json"
	"fmt"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// Phase is the next step of a move.
type Phase string

// The phases in their order.
const (
	Announce Phase = "announce"
	Clear    Phase = "clear"
	Copy     Phase = "copy"
	Follow   Phase = "follow"
	Compare  Phase = "compare"
	Freeze   Phase = "freeze"
	Switch   Phase = "switch"
)

// Record is the state of a running move. The first database stores it.
type Record struct {
	Slots   string    `json:"slots"`
	Source  int       `json:"source"`
	Target  int       `json:"target"`
	Topic   string    `json:"topic"`
	Phase   Phase     `json:"phase"`
	Started time.Time `json:"started"`
	// Partitions is the log's partition count. Offsets holds, per partition, how far the log has been applied to the
	// target.
	Partitions int     `json:"partitions"`
	Stripes    int     `json:"stripes,omitempty"`
	Offsets    []int64 `json:"offsets,omitempty"`
	// Edge and Event are the current phase's scan positions.
	Edge  likes.Edge `json:"edge"`
	Event store.Add  `json:"event"`
	Edges bool       `json:"edges_done"`
	// Rows estimates the total number of edges in the source and target databases. It covers all slots, because a
	// scan has to read every edge.
	Rows   int64  `json:"rows"`
	Copied Copied `json:"copied"`

	set   shard.Set // Slots, parsed
	watch *watch    // nil unless this process has compared the rows ahead of the freeze
}

// Copied is how much a move has copied.
type Copied struct {
	// Edges and Events are the numbers of rows copied. Records is the number of log records applied. Rewritten
	// is the number of edges that the comparison corrected.
	Edges, Events, Records, Rewritten int64
}

func parseRecord(text []byte) (*Record, error) {
	var r Record
	err := json.Unmarshal(text, &r)
	if err == nil {
		r.set, err = shard.ParseSet(r.Slots)
	}
	if err != nil {
		return nil, fmt.Errorf("read the record of a move of slots: %w", err)
	}
	return &r, nil
}

func (r *Record) layout() shard.Layout {
	return shard.Layout{Partitions: r.Partitions, Stripes: r.Stripes}
}

func (r *Record) databases() []int { return []int{r.Source, r.Target} }

// touches reports whether a partition has a slot of the move.
func (r *Record) touches(partition int) bool {
	return r.set.In(r.layout().GroupOf(partition), r.layout().Groups())
}

// parts returns the partitions that have slots of the move.
func (r *Record) parts() (all []int) {
	for p := range r.Partitions {
		if r.touches(p) {
			all = append(all, p)
		}
	}
	return all
}
