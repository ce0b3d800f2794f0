package tier4_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/gocql/gocql"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/listing"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// openSession connects to the keyspace, as an operator would.
func openSession(t *testing.T, cfg config.Config) *gocql.Session {
	cluster := gocql.NewCluster(cfg.Cassandra.Addrs...)
	cluster.Keyspace, cluster.Timeout, cluster.DisableInitialHostLookup = cfg.Cassandra.Keyspace, patience, true
	session, err := cluster.CreateSession()
	require.NoError(t, err)
	t.Cleanup(session.Close)
	return session
}

// deleteUsers runs a statement for the thousands [from, to) of user ids.
func deleteUsers(t *testing.T, session *gocql.Session, statement string, from, to int) {
	users := make([]int, 1000)
	for page := from; page < to; page++ {
		for i := range users {
			users[i] = 1 + page*len(users) + i
		}
		require.NoError(t, until(t.Context(), session.Query(statement, users).Exec))
	}
}

// finalError repeats a read that a busy machine may time out.
func finalError(t *testing.T, read func() error) (err error) {
	require.NoError(t, until(t.Context(), func() error {
		err = read()
		if errors.Is(err, likes.ErrUnavailable) {
			return err
		}
		return nil
	}))
	return err
}

// Cassandra aborts a read at 100,000 tombstones in a partition.
func TestAnAbortedReadOfTombstonesIsNoOutage(t *testing.T) {
	longtest.Only(t, "cassandra")
	ctx, cfg := t.Context(), configWith(t, 1)
	p := start(t, cfg, tiers.Options{Serve: true})
	deleteUsers(t, openSession(t, cfg), "DELETE FROM item_likes WHERE counter = 1 AND item_type = 1 AND item_id = 1 AND stripe = 0 AND user_id IN ?", 0, 101)
	list := func(item int) error {
		_, _, err := p.Service.Likers(ctx, likes.Likes, post(item), "", 20)
		return err
	}
	require.ErrorIs(t, finalError(t, func() error { return list(1) }), likes.ErrOverloaded)
	for range 5 { // three failures in a row would open the breaker
		require.ErrorContains(t, list(1), "nodetool compact")
	}
	require.NoError(t, list(2))
}

func TestTheLatestLikersBehindTombstones(t *testing.T) {
	longtest.Only(t, "cassandra")
	ctx, cfg := t.Context(), configWith(t, 0)
	c, err := cfg.CassandraStore()
	require.NoError(t, err)
	edges, err := cassandra.Open(ctx, c)
	require.NoError(t, err)
	defer func() { require.NoError(t, edges.Close()) }()
	first := store.SlotEdge{Edge: op(likes.Set, 1_000_000, 1).Edge, Register: likes.Register{Liked: true, Clock: 1, LikedAt: time.Unix(1, 0)}}
	require.NoError(t, edges.Put(ctx, []store.SlotEdge{first}))
	var page []likes.Member
	read := func() error {
		pages, err := edges.LatestLikers(ctx, likes.Likes, []likes.Item{post(1)}, listing.Start(), 20)
		page = slices.Concat(pages...)
		return err
	}
	session := openSession(t, cfg)
	unlike := func(stripe string, from, to int) { // an unlike deletes its like's row
		const ofItem = "DELETE FROM item_latest WHERE counter = 1 AND item_type = 1 AND item_id = 1 AND liked_at = 2000000"
		deleteUsers(t, session, ofItem+" AND stripe = "+stripe+" AND user_id IN ?", from, to)
	}
	unlike("0", 0, 60)
	unlike("1", 0, 60)
	require.NoError(t, finalError(t, read), "the limit is for each stripe")
	require.Len(t, page, 1)

	unlike("0", 60, 101)
	require.ErrorIs(t, finalError(t, read), likes.ErrOverloaded)
	require.NoError(t, cassandra.FillByTime(ctx, c, new(forecast.Scan)))
	require.NoError(t, finalError(t, read), "a refill leaves no tombstones")
	require.Len(t, page, 1)
}

// The recipe is that of docs/stores.md#tombstones. An incremental repair has set the user's rows apart from their tombstones.
func TestTombstonesLeaveTheFilesOfTwoReplicas(t *testing.T) {
	longtest.Only(t, "cassandra")
	const user, userInBytes = 0x4552415345444d45, "ERASEDME"
	ctx, nodes := t.Context(), containers.StartCassandraPair(t)
	cfg := config.Default()
	cfg.Cassandra.Addrs, cfg.Cassandra.Replication, cfg.Cassandra.Timeout = []string{nodes[0].Addr()}, 2, patience
	c, err := cfg.CassandraStore()
	require.NoError(t, err)
	require.NoError(t, until(ctx, func() error { _, err := cassandra.SchemaUp(ctx, c); return err }))
	for _, table := range []string{"item_likes", "user_likes"} {
		nodes[0].CQL(t, "ALTER TABLE likectl."+table+" WITH gc_grace_seconds = 0 AND compression = {'enabled': false}")
	}
	edges, err := cassandra.Open(ctx, c)
	require.NoError(t, err)
	defer func() { require.NoError(t, edges.Close()) }()

	everywhere := func(script string) {
		for _, node := range nodes {
			node.Shell(t, script)
		}
	}
	const search = "grep -rlF " + userInBytes + " /var/lib/cassandra/data/likectl"

	like := store.SlotEdge{Edge: op(likes.Set, user, 1).Edge, Register: likes.Register{Liked: true, Clock: 5, LikedAt: time.Now()}}
	other := like
	other.User = 7
	require.NoError(t, until(ctx, func() error { return edges.Put(ctx, []store.SlotEdge{like, other}) }))
	nodes[0].Shell(t, "nodetool repair likectl")

	like.Register = likes.Register{Clock: store.Gone}
	require.NoError(t, edges.Put(ctx, []store.SlotEdge{like}))
	require.NoError(t, edges.DropUser(ctx, likes.Likes, user, likes.Item{}, 5))
	everywhere("nodetool flush likectl; nodetool compact likectl; " + search)

	everywhere("nodetool flush likectl")
	everywhere("nodetool repair likectl")
	everywhere("nodetool compact likectl; test -z \"$(" + search + ")\"")
}
