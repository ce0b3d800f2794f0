package tier4_test

import (
	"errors"
	"testing"

	"github.com/gocql/gocql"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/longtest"
	"likectl/pkg/store"
)

func TestAnAbortedReadOfTombstonesIsNoOutage(t *testing.T) {
	longtest.Only(t, "cassandra")
	cfg, p := configWith(t, 1), &process{}
	p.openStores(t, cfg)
	defer func() { require.NoError(t, p.close(t.Context())) }()
	cluster := gocql.NewCluster(cfg.Cassandra.Addrs...)
	cluster.Keyspace, cluster.Timeout, cluster.DisableInitialHostLookup = cfg.Cassandra.Keyspace, patience, true
	session, err := cluster.CreateSession()
	require.NoError(t, err)
	defer session.Close()
	const erase = "DELETE FROM item_likes WHERE counter = 1 AND item_type = 1 AND item_id = 1 AND stripe = 0 AND user_id IN ?"
	users := make([]int, 1000)
	for page := range 101 { // Cassandra aborts a read at 100,000
		for i := range users {
			users[i] = 1 + page*len(users) + i
		}
		require.NoError(t, until(t.Context(), session.Query(erase, users).Exec))
	}
	require.NoError(t, until(t.Context(), func() error {
		_, _, err = p.stores.Registers.ByItem(t.Context(), store.Key{Counter: likes.Likes, Item: post(1)}, 0, 20)
		if errors.Is(err, likes.ErrUnavailable) { // a busy machine may time out first
			return err
		}
		return nil
	}))
	require.ErrorIs(t, err, likes.ErrOverloaded)
}
