package balancetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// These tests follow docs/scaling.md#recover-tier-4.

// snapshot saves one table. The manual saves all at once; the test widens the moment between them.
func (o *oracle4) snapshot(table string) {
	o.cassandra.Shell(o.t, fmt.Sprintf(`nodetool snapshot -t %[2]s -kt %[1]s.%[2]s
mkdir -p /tmp/%[1]s && cp -r /var/lib/cassandra/data/%[1]s/%[2]s-*/snapshots/%[2]s /tmp/%[1]s/`, o.keyspace, table))
}

func (o *oracle4) restoreCassandra() {
	o.cassandra.CQL(o.t, "DROP KEYSPACE "+o.keyspace)
	o.run("schema", "up")
	o.cassandra.Shell(o.t, fmt.Sprintf(`nodetool clearsnapshot --all -- %[1]s
[ -z "$(find /var/lib/cassandra/data/%[1]s -path '*/snapshots/*')" ]
chown -R cassandra /tmp/%[1]s
for table in item_likes user_likes; do nodetool import --copy-data %[1]s $table /tmp/%[1]s/$table; done`, o.keyspace))
}

// recoverFrom runs the steps that follow the restore of the files. It erases some of the users 2 and 3 again.
func (o *oracle4) recoverFrom(since time.Time, eraseAgain ...string) {
	o.t.Helper()
	o.onRedis(func(ctx context.Context, r *redis.Client) error { return r.FlushAll(ctx).Err() })
	s := o.serve(o.likectl.Bin)
	require.NoError(o.t, o.applied(o.t.Context()))
	o.awaitFilters(s) // a filter from the restored rows is the harder case
	for _, user := range eraseAgain {
		o.run("erase", "--user", user)
		o.run("erase", "verify", "--user", user)
	}
	o.t.Log(o.run("reconcile", "--since", since.Format(time.RFC3339Nano)))
	o.run("erase", "verify", "--user", "2")
	o.run("erase", "verify", "--user", "3")
	o.cassandra.CQL(o.t, "TRUNCATE "+o.keyspace+".item_latest")
	o.run("schema", "up")

	o.repeatAndCompare()
	for _, e := range likesOf(1) {
		o.compareLikers(o.client(s).Latest(), e.Item)
	}
	o.run("reconcile", "--dry-run")
}

func TestRecoveryFromSnapshots(t *testing.T) {
	longtest.Only(t, "cassandra")
	o := newOracle4(t, fleet.Build(t))
	o.serve(o.likectl.Bin)
	o.apply(likes.Set, slices.Concat(likesOf(1), likesOf(2), likesOf(3))...)

	since := time.Now()
	postgres := o.postgres[0].BackUp(t)
	o.apply(likes.Set, likesOf(4)...)
	o.snapshot("user_likes")
	o.apply(likes.Set, likesOf(5)...)
	o.apply(likes.Clear, likeOf(1, 1), likeOf(4, 2))
	o.snapshot("item_likes")

	o.apply(likes.Set, likesOf(6)...)
	o.apply(likes.Clear, likeOf(1, 3), likeOf(5, 4))
	o.run("erase", "--user", "2")
	o.run("erase", "--user", "3")
	maps.DeleteFunc(o.liked, func(e likes.Edge, _ bool) bool { return e.User == 2 || e.User == 3 })
	o.compare()

	t.Log("Cassandra is lost")
	o.stop(o.running[0])
	o.restoreCassandra()
	o.recoverFrom(since, "3") // reconcile must find the other user's rows

	t.Log("Cassandra and Postgres are lost")
	o.apply(likes.Set, likesOf(7)...)
	o.stop(o.running[0])
	postgres.Restore(t)
	o.restoreCassandra()
	o.recoverFrom(since, "2", "3")
}

func TestRecoveryResumesAKilledReconcile(t *testing.T) {
	longtest.Only(t, "cassandra")
	const items = 1100 // a page has 500 counters
	o := newOracle4(t, fleet.Build(t))
	o.serve(o.likectl.Bin)
	var edges []likes.Edge
	for item := range items {
		edges = append(edges, likeOf(1+item%oracleUsers, 1+item))
	}
	o.apply(likes.Set, edges...)

	killed := o.likectl.Command(t.Context(), o.commandLine("reconcile", "--all", "--max-rate", "45")...)
	require.NoError(t, killed.Start())
	o.eventually(func(ctx context.Context) error {
		return o.pools[0].QueryRow(ctx, "select text from likectl_notes where name = 'reconcile checkpoint'").Scan(new(string))
	})
	require.NoError(t, killed.Process.Kill())
	require.Error(t, killed.Wait())

	for _, pool := range o.pools {
		_, err := pool.Exec(t.Context(), "update edge_counts set count = count + 5 where item_id in (1, $1) and shard = 0", items)
		require.NoError(t, err)
	}
	for _, want := range []string{fmt.Sprint(items), "1"} { // the resumed run, and a new one
		var report struct {
			Checked int
			Drifts  []struct {
				ItemID string `json:"item_id"`
			}
		}
		require.NoError(t, json.Unmarshal([]byte(o.run("reconcile", "--all", "--output", "json")), &report))
		require.Equal(t, items, report.Checked)
		require.Len(t, report.Drifts, 1)
		require.Equal(t, want, report.Drifts[0].ItemID)
	}
}
