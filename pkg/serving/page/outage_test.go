package page_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
)

func TestAReplicaAnswersAColdPage(t *testing.T) {
	onInstance(t, options{replica: true}, func(in *instance) {
		in.read("", numbered(0)...)
		require.Zero(in.t, in.replica.statements, "the primary is up")
		in.fail(&in.primary)
		in.sees("whole locked 404 whole whole stale", "visitor", mixed...)
		require.Equal(in.t, 1, in.replica.statements)
		in.sees("whole locked 404 whole whole stale", "newcomer", mixed...)
		in.sees("whole locked whole whole whole stale", "author", mixed...)
		in.sees("whole locked 404 404 whole stale", "blocked", mixed...)
		in.sees("whole locked 404 whole 404 stale", "barred", mixed...)

		owner, err := in.read("grumpy", "grumpy's").Owner(in.t.Context(), 0)
		require.NoError(in.t, err)
		require.Equal(in.t, in.user("grumpy"), owner)
	})
}

func TestAReplicasRowsEndWithTheOutage(t *testing.T) {
	onInstance(t, options{replica: true}, func(in *instance) {
		in.put("public", "author", visibility.Private)
		in.put("new", "author", visibility.Private)
		in.fail(&in.primary)
		in.sees("whole whole stale", "visitor", "public", "new")
		in.primary.down.Store(false)
		in.sees("404 404", "visitor", "public", "new")
	})
}

func TestAReplicaLiftsNoKnownRestriction(t *testing.T) {
	onInstance(t, options{replica: true}, func(in *instance) {
		in.replica.blocks = nil
		in.put("public", "author", visibility.Private)
		in.put("new", "author", visibility.Private)
		in.guard.ForgetUsers(in.user("blocked"))
		in.guard.ForgetRestricted(in.item("public"))
		in.guard.ForgetItem(in.item("new"))
		in.guard.ForgetItem(in.item("club")) // as for a new item, which the replica has
		in.fail(&in.primary)
		in.sees("503 503 whole stale", "visitor", "public", "new", "club")
		in.sees("503 stale", "blocked", "grumpy's")
	})
}

func TestAHungPrimaryGetsAPartOfTheDeadline(t *testing.T) {
	for replica, want := range map[bool]time.Duration{true: requestTimeout / 10, false: requestTimeout * 2 / 5} {
		onInstance(t, options{replica: replica}, func(in *instance) {
			in.read("", "public")
			in.fail(&in.primary)
			in.primary.hung.Store(true)
			began := time.Now()
			in.sees("whole stale", "", "public")
			require.Equal(in.t, want, time.Since(began))
			in.pass(requestTimeout) // the statement ends
		})
	}
}

func TestWithoutAReplicaTheCacheAnswers(t *testing.T) {
	for _, o := range []options{{}, {registered: true}, {onlyBlocks: true}} {
		onInstance(t, o, func(in *instance) {
			in.sees("whole locked whole whole whole", "author", mixed...)
			in.fail(&in.primary)
			in.sees("whole locked whole whole whole stale", "author", mixed...)
			in.sees("whole locked 503 whole whole stale", "", mixed...)
			in.sees("counts locked 503 counts counts stale", "visitor", mixed...)
			in.sees("counts locked 503 503 counts stale", "blocked", mixed...)
			in.sees("counts 503 503 counts 503 stale", "barred", mixed...)
			in.sees("counts 503 stale", "visitor", "public", "3")

			in.guard.ForgetUsers(in.user("visitor")) // a block that the list lacks
			in.sees("503 stale", "visitor", "public")
			in.pass(staleFor)
			in.sees("503 stale", "newcomer", "public")
		})
	}
}

func TestABlockHoldsForAViewerWhoseLikelyKeyIsTaken(t *testing.T) {
	for _, replica := range []bool{false, true} {
		onInstance(t, options{collide: true, replica: replica}, func(in *instance) {
			require.NotEqual(in.t, int64(in.user("blocked")), in.names.LikelyKey(ids.Name{Text: "blocked"}))
			in.sees("whole locked 404 whole whole", "visitor", mixed...)
			in.fail(&in.primary)
			in.sees("counts 503 stale", "blocked", "public", "grumpy's")
		})
	}
}

func TestAnItemWithoutATextIDKeepsItsCounts(t *testing.T) {
	onInstance(t, options{}, func(in *instance) {
		in.sees("whole", "visitor", "never liked")
		in.fail(&in.primary)
		in.sees("counts stale", "visitor", "never liked")
	})
}

func TestAnOutageAffectsOnlyItsOwnDatabase(t *testing.T) {
	onInstance(t, options{}, func(in *instance) {
		in.read("visitor", mixed...)
		in.fail(&in.second)
		in.sees("whole locked 404 whole whole", "visitor", mixed...)
		statements, _, _ := in.work()
		require.Equal(in.t, 1, statements, "the first database's records have not aged")
		in.sees("whole 404", "blocked", "3", "grumpy's")
		in.itemType = 2
		in.sees("whole stale", "visitor", "public")
	})
}

func TestABusyPrimaryIsAwaited(t *testing.T) {
	onInstance(t, options{}, func(in *instance) {
		in.primary.delay.Store(int64(3 * time.Second))
		time.AfterFunc(1500*time.Millisecond, func() { in.read("", "private") })
		in.sees("whole", "", "public")
	})
}
