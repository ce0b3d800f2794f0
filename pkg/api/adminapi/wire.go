// Package adminapi implements the server and the client of the admin API. Commands use this API to
// operate on a running server.
//
//	GET  /admin/v1/item_types  the configured item types and their numbers
//	POST /admin/v1/replay      apply a batch of replays
//	POST /admin/v1/reconcile   compare counters with edges; streams its findings
//	POST /admin/v1/walk        a page of all liked edges, in key order
//	POST /admin/v1/liked_by    a page of one user's edges
//	POST /admin/v1/estimate    the approximate number of edges
//	POST /admin/v1/stored_edges  the stored state of some edges
//	POST /admin/v1/follow_merges  the edges that merges have put in the place of others
//	POST /admin/v1/now         the time on the store's clock
//	GET  /admin/v1/contents    what the store holds besides likes and saves
//	POST /admin/v1/starting_totals  set starting totals of views and shares
//	POST /admin/v1/keys        the keys of text ids
//	POST /admin/v1/texts       the text ids of keys
//	POST /admin/v1/merge_items  merge one item into another
//	POST /admin/v1/item        look up an item
//	POST /admin/v1/user        look up a user
//	POST /admin/v1/retract     take back a page of a user's reactions
//	GET  /admin/v1/hot         the busiest and the most liked items; n=1 to 100
//	POST /admin/v1/spool/discard  remove rejected operations from the spool
//	POST /admin/v1/erasures/…  begin, step, record, unfinished, remains, receipt and
//	                           verify: see [likectl/pkg/jobs/erase.Registry]
//
// Every request needs an admin token. To prevent DNS rebinding, the Host header must be localhost or a
// loopback address.
package adminapi

import (
	"errors"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
)

const (
	pathTypes     = "/admin/v1/item_types"
	pathReplay    = "/admin/v1/replay"
	pathReconcile = "/admin/v1/reconcile"
	pathWalk      = "/admin/v1/walk"
	pathLikedBy   = "/admin/v1/liked_by"
	pathEstimate  = "/admin/v1/estimate"
	pathHot       = "/admin/v1/hot"
	pathErasures  = "/admin/v1/erasures/"
	pathDiscard   = "/admin/v1/spool/discard"

	// maxBody limits a request body. The largest batch has likes.MaxApply writes of 170 bytes each, and needs less
	// than half of this limit.
	maxBody = 1 << 20
)

// problem is the body of an error response (RFC 9457).
type problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
	// Error is set only in responses from the public API.
	Error string `json:"error,omitempty"`
}

// fault is the JSON form of an error.
type fault struct {
	Kind   string `json:"kind"`
	Detail string `json:"detail"`
}

// kinds returns the error kinds that are preserved between server and client.
func kinds() []error {
	return []error{
		likes.ErrInvalid, likes.ErrNotFound, likes.ErrErased, likes.ErrOverloaded, likes.ErrUnavailable,
		likes.ErrUncertain, likes.ErrFenced, likes.ErrNotYet,
	}
}

func newFault(err error) *fault {
	if err == nil {
		return nil
	}
	for _, kind := range kinds() {
		if errors.Is(err, kind) {
			return &fault{kind.Error(), err.Error()}
		}
	}
	return &fault{"internal", err.Error()}
}

func (f *fault) err() error {
	if f == nil {
		return nil
	}
	for _, kind := range kinds() {
		if kind.Error() == f.Kind {
			return likes.Errorf(kind, "%s", f.Detail)
		}
	}
	return errors.New(f.Detail)
}

type typesAnswer struct {
	Store    string                   `json:"store,omitempty"`
	Types    map[string]int           `json:"item_types"`
	IDs      ids.Text                 `json:"ids,omitzero"`
	Counters map[string]likes.Counter `json:"counters,omitempty"`
	Groups   writerules.Groups        `json:"groups,omitempty"`
}

// replay is the JSON form of a mutation that already has a timestamp. It encodes 64-bit numbers as strings, like the
// rest of the API.
type replay struct {
	Op      string        `json:"op"`
	Counter likes.Counter `json:"counter"`
	Type    int16         `json:"item_type"`
	Item    int64         `json:"item_id,string"`
	User    int64         `json:"user_id,string"`
	Clock   int64         `json:"clock,string"`
	// LikedAt is in Unix microseconds. It defaults to the time in the Clock field.
	LikedAt *int64 `json:"liked_at,string,omitempty"`
}

type replayRequest struct {
	Replays []replay `json:"replays"`
}

type replayResult struct {
	Outcome string `json:"outcome,omitempty"`
	Error   *fault `json:"error,omitempty"`
}

type replayAnswer struct {
	Results []replayResult `json:"results"`
}

func newReplay(m likes.Mutation) replay {
	r := replay{
		Op: m.Op.String(), Counter: m.Edge.Counter, Type: int16(m.Edge.Item.Type), Item: int64(m.Edge.Item.ID),
		User: int64(m.Edge.User), Clock: int64(m.Fixed),
	}
	if !m.LikedAt.IsZero() {
		us := m.LikedAt.UnixMicro()
		r.LikedAt = &us
	}
	return r
}

// mutation converts r to a [likes.Mutation]. It returns ErrInvalid if r is malformed.
func (r *replay) mutation() (likes.Mutation, error) {
	m := likes.Mutation{Fixed: likes.Clock(r.Clock), Edge: likes.Edge{
		Counter: r.Counter, User: likes.UserID(r.User),
		Item: likes.Item{Type: likes.ItemType(r.Type), ID: likes.ItemID(r.Item)},
	}}
	for _, op := range []likes.Op{likes.Set, likes.Clear} {
		if op.String() == r.Op {
			m.Op = op
		}
	}
	if r.LikedAt != nil {
		m.LikedAt = time.UnixMicro(*r.LikedAt).UTC()
	}
	if m.Op == 0 {
		return m, likes.Errorf(likes.ErrInvalid, "op %.20q is unknown, want like or unlike", r.Op)
	}
	if m.Fixed == 0 {
		return m, likes.Errorf(likes.ErrInvalid, "clock is missing: only replays are taken here")
	}
	return m, m.Validate()
}

// outcome returns the outcome with the given name, or 0 if the name is unknown.
func outcome(name string) likes.Outcome {
	for _, o := range []likes.Outcome{likes.Changed, likes.Unchanged, likes.Accepted, likes.Superseded} {
		if o.String() == name {
			return o
		}
	}
	return 0
}

// key is the JSON form of [store.Key].
type key struct {
	Counter likes.Counter `json:"counter"`
	Type    int16         `json:"item_type"`
	Item    int64         `json:"item_id,string"`
}

func newKey(k store.Key) key { return key{k.Counter, int16(k.Item.Type), int64(k.Item.ID)} }

func (k key) store() store.Key {
	return store.Key{Counter: k.Counter, Item: likes.Item{Type: likes.ItemType(k.Type), ID: likes.ItemID(k.Item)}}
}

// reconcileRequest selects the counters to check. Either All or Keys must be set.
type reconcileRequest struct {
	All       bool  `json:"all,omitempty"`
	Keys      []key `json:"keys,omitempty"`
	DryRun    bool  `json:"dry_run"`
	PerSecond int   `json:"per_second"`

	Start reconcile.Start `json:"start,omitempty"`
}

// event is one line of the streamed response to a reconcile request. Each line has Progress, Notice or Found, except for
// the last line, which has Summary. The last line also has Error if the scan failed.
type event struct {
	Progress *progress          `json:"progress,omitempty"`
	Notice   string             `json:"notice,omitempty"`
	Found    *found             `json:"found,omitempty"`
	Summary  *reconcile.Summary `json:"summary,omitempty"`
	Error    *fault             `json:"error,omitempty"`
}

type progress struct {
	Checked  int64            `json:"checked"`
	Estimate int64            `json:"estimate"`
	Step     reconcile.Status `json:"step"`
}

type found struct {
	key
	Stored   int64 `json:"stored"`
	Edges    int64 `json:"edges"`
	Missing  bool  `json:"missing"`
	Repaired bool  `json:"repaired"`

	RightAt time.Time `json:"right_at,omitzero"`
}

func newFound(f reconcile.Found) *found {
	return &found{newKey(f.Key), f.Stored, f.Edges, f.Missing, f.Repaired, f.RightAt}
}

func (f *found) found() reconcile.Found {
	d := store.Drift{Key: f.store(), Stored: f.Stored, Edges: f.Edges, Missing: f.Missing}
	return reconcile.Found{Drift: d, Repaired: f.Repaired, RightAt: f.RightAt}
}
