package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/longtest"
)

// writers drives every kind of writer of one service.
type writers struct{ caller }

// load imports rows of user, item, counter and time.
func (w writers) load(rows ...string) {
	assembly := w.s.assembly()
	r, err := importer.OpenReader(strings.NewReader("user_id,item_id,counter,liked_at\n"+strings.Join(rows, "\n")),
		importer.ReaderConfig{Types: assembly.Types(), ItemType: "post", Text: assembly.Codec.Text})
	require.NoError(w.t, err)
	work, err := importer.NewImport(r, assembly.Apply, importer.DefaultConfig())
	require.NoError(w.t, err)
	work.SetKeysWith(assembly.Codec.Resolver)
	require.NoError(w.t, assembly.Barrier(w.t.Context()))
	_, err = work.Run(w.t.Context())
	require.NoError(w.t, err)
}

func (w writers) item(id string) likes.Item {
	return likes.Item{Type: 1, ID: likes.ItemID(w.key(ids.Items, id))}
}

func (w writers) userID(id string) likes.UserID { return likes.UserID(w.key(ids.Users, id)) }

func (w writers) mergeItems(from, into string) {
	merges := w.s.assembly().ItemMerges()
	merges.Drain, merges.Settle = nil, 0 // no request is in flight
	_, err := merges.Merge(w.t.Context(), itemmerge.Request{From: w.item(from), Into: w.item(into)})
	require.NoError(w.t, err)
}

func (w writers) mergeUsers(from, into string) {
	work, err := erase.New(w.s.assembly().Tier.Erasures, erase.Config{Users: []likes.UserID{w.userID(from)}, Into: w.userID(into), PerSecond: 1000},
		func(likes.UserID, store.Erasure) error { return nil })
	require.NoError(w.t, err)
	_, err = work.Run(w.t.Context())
	require.NoError(w.t, err)
}

// reactions returns the time of each reaction that a user has stored on an item.
func (w writers) reactions(user, item string) map[string]time.Time {
	assembly, all := w.s.assembly(), map[string]time.Time{}
	require.NoError(w.t, assembly.Barrier(w.t.Context()))
	for _, c := range assembly.Databases.Counters().Sets() {
		var r [1]likes.Register
		if require.NoError(w.t, assembly.Tier.Store.Registers(w.t.Context(), c, w.userID(user), []likes.Item{w.item(item)}, r[:])); r[0].Liked {
			all[assembly.Databases.Counters().Name(c)] = r[0].LikedAt
		}
	}
	return all
}

func (w writers) requireOnly(counter, user, item string) {
	w.t.Helper()
	all := w.reactions(user, item)
	require.Contains(w.t, all, counter)
	require.Len(w.t, all, 1)
}

var orderCases = map[string]func(w writers){
	"a postdated row does not undo an unlike on the merge's target": func(w writers) {
		w.load("a,a1,likes,2090-01-01", "other,a2,likes,")
		w.mergeItems("a1", "a2")
		w.as("a").write("DELETE", "/v1/like", post("a2"))
		again := likes.Mutation{ // the same row, as a later import stamps it
			Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: w.item("a1"), User: w.userID("a")},
			Fixed: likes.ClockAt(time.Now().Add(time.Second), 0), LikedAt: time.Date(2090, 1, 1, 0, 0, 0, 0, time.UTC),
		}
		require.Empty(w.t, w.reactions("a", "a2"))
		require.NoError(w.t, w.s.assembly().Apply(w.t.Context(), []likes.Mutation{again})[0].Err)
		require.Empty(w.t, w.reactions("a", "a2"))
	},
	"a postdated vote loses to a later request in both merges": func(w writers) {
		w.load("b,b1,up,2090-01-01", "b-old,b2,up,2090-01-01")
		w.as("b").write("POST", "/v1/like", post("b2", `"counter":"down"`))
		w.mergeItems("b1", "b2")
		w.requireOnly("down", "b", "b2")
		w.mergeUsers("b-old", "b")
		w.requireOnly("down", "b", "b2")
	},
	"the newest vote survives two merges of users": func(w writers) {
		w.load("c-old,c,up,2021-01-01", "c-newer,c,down,2022-01-01", "c,c,up,2023-01-01")
		w.mergeUsers("c-old", "c")
		w.mergeUsers("c-newer", "c")
		w.requireOnly("up", "c", "c")
	},
	"a known time wins over none": func(w writers) {
		w.load("d,d1,likes,", "d,d2,likes,2024-01-01", "d-voter,d1,down,", "d-voter,d2,up,1998-01-01")
		w.mergeItems("d1", "d2")
		require.Equal(w.t, 2024, w.reactions("d", "d2")["likes"].UTC().Year())
		w.requireOnly("up", "d-voter", "d2")
	},
	"a moved vote excludes an older one that is imported later": func(w writers) {
		w.load("e,e1,up,2024-01-01", "other,e2,likes,")
		w.mergeItems("e1", "e2")
		w.load("e,e2,down,2023-01-01")
		w.requireOnly("up", "e", "e2")
	},
	"loading the catalog again undoes no merge": func(w writers) {
		const fields = `"owner_id":"f-old","state":"live"`
		batch := fmt.Sprintf(`{"ops":[%s,%s]}`, post("f1", fields), post("f2", fields))
		w.write("POST", "/v1/items:batch", batch)
		w.load("f,f2,likes,")
		w.mergeItems("f1", "f2")
		w.mergeUsers("f-old", "f")
		require.Contains(w.t, w.call("POST", "/v1/items:batch", batch), `{"changed":0,"erased":[],"merged":[0]}`)
		require.Contains(w.t, w.call("PUT", "/v1/items", post("f1")), `"state":"deleted"`)
		require.Contains(w.t, w.call("PUT", "/v1/items", post("f2")), `"owner_id":"f"`)
	},
}

func TestAllWritersShareOneOrder(t *testing.T) {
	for _, setup := range longtest.Pick([]string{"1"}, setups) {
		t.Run(setup, func(t *testing.T) {
			s := serveText(t, setup, map[string]any{"counters": map[string]any{
				"up": map[string]any{"id": 10, "kind": "set", "group": "vote"}, "down": map[string]any{"id": 11, "kind": "set", "group": "vote"},
			}})[0]
			for name, run := range orderCases {
				t.Run(name, func(t *testing.T) { run(writers{caller{t, s, "backend"}}) })
			}
		})
	}
}

func TestASpooledRepeatKeepsTheTimeOfTheLike(t *testing.T) {
	w := writers{caller{t, serveText(t, "2", map[string]any{})[0], "backend"}}
	w.load("ann,a,likes,1998-06-01", "bob,a,likes,1998-06-01")
	now := time.Now().UTC()
	op := func(op likes.Op, user string, age time.Duration) likes.Mutation {
		return likes.Mutation{Op: op, Edge: likes.Edge{Counter: likes.Likes, Item: w.item("a"), User: w.userID(user)}, Fixed: likes.ClockAt(now.Add(-age), 1)}
	}
	require.NoError(t, w.s.assembly().Stores.Spool.Append(t.Context(),
		[]likes.Mutation{op(likes.Set, "ann", 0), op(likes.Clear, "bob", time.Second), op(likes.Set, "bob", 0)}))
	require.Equal(t, 1998, w.reactions("ann", "a")["likes"].UTC().Year())
	require.Equal(t, now.Year(), w.reactions("bob", "a")["likes"].UTC().Year())
}
