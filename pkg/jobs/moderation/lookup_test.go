package moderation_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/moderation"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/feedtest"
	"likectl/testcontainers/support/longtest"
)

func storesOf(r feedtest.Rig) moderation.Stores {
	return moderation.Stores{Edges: r.DB, Catalog: r.DB, Auditor: r.DB, Erasure: r.DB.Erasure, Types: likes.DefaultItemTypes}
}

func TestALostEdgeIsReported(t *testing.T) {
	r := feedtest.SQLite(t)
	r.Replay(feedtest.Write(likes.Set, 1, 7, time.Now()), feedtest.Write(likes.Set, 2, 7, time.Now()))
	rows, err := r.DB.Tables().Scan(t.Context(), tables.Edges, nil, 1)
	require.NoError(t, err)
	require.NoError(t, r.DB.Tables().Write(t.Context(), tables.Batch{Table: tables.Edges, Delete: rows}))
	item, err := storesOf(r).LookUpItem(t.Context(), moderation.Query{ID: "post:7", Limit: 5, Days: 30})
	require.NoError(t, err)
	require.Contains(t, item.NoHistory, "top.enabled")
	require.Equal(t, new(false), item.CountsEqualEdges)
	require.Equal(t, []moderation.Difference{{ItemType: "post", ItemID: "7", Counter: "likes", Stored: 2, Edges: 1}}, item.Differences)
	user, err := storesOf(r).LookUpUser(t.Context(), moderation.Query{ID: "2", Limit: 5})
	require.NoError(t, err)
	require.Equal(t, item.Findings, user.Findings)
}

func TestTheNewestLikersOfManyPages(t *testing.T) {
	r, began, n := feedtest.SQLite(t), time.Now().Add(-time.Hour), longtest.Pick(2500, moderation.MaxScan+1)
	var ms []likes.Mutation
	for user := 1; user <= n; user++ {
		ms = append(ms, feedtest.Write(likes.Set, user, 7, began.Add(map[int]time.Duration{3: time.Second, 2400: time.Minute}[user])))
	}
	r.Replay(ms...)
	item, err := storesOf(r).LookUpItem(t.Context(), moderation.Query{ID: "post:7", Limit: 2})
	require.NoError(t, err)
	require.Equal(t, []string{"2400", "3"}, tables.Map(item.Recent, func(r moderation.Reaction) string { return r.UserID }))
	require.Equal(t, n > moderation.MaxScan, item.Partial)
}
