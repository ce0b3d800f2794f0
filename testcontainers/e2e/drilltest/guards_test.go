package drilltest_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

// These tests are the drill in small, for `make test-all`: two instances, and one stop of a primary. They are not parallel,
// because a server that starts beside them can make a replica too slow to answer.
const guardItems, guardRate = 3000, 50

func TestAReplicaKeepsFeedsWhole(t *testing.T) {
	for _, tier := range []int{1, 2, 5} { // tier 5 includes the engine of tiers 3 and 4
		t.Run(fmt.Sprint("tier", tier), func(t *testing.T) {
			pair := containers.StartHostPostgres(t).StartStandby(t)
			s := smallService(t, tier, withReplica(tier, pair))
			watchAndStart := func(tb testing.TB) {
				s.requireStreamed(t)
				pair.StartPrimary(tb)
			}
			s.endureOne(t, stopped(pair.Primary, watchAndStart), replicaAnswers)
		})
	}
}

func TestWithoutAReplicaFeedsKeepCachedItems(t *testing.T) {
	for _, tier := range []int{2, 3} {
		t.Run(fmt.Sprint("tier", tier), func(t *testing.T) {
			primary := containers.StartHostPostgres(t)
			s := smallService(t, tier, keys{"dsn": primary.DSN("postgres")})
			s.endureOne(t, stopped(primary, primary.Start), cacheAnswers)
		})
	}
}

func TestAnOutageSparesTheItemsOfOtherDatabases(t *testing.T) {
	first := containers.SharedPostgres(t).Database(t)
	second := containers.StartHostPostgres(t)
	s := smallService(t, 3, keys{"clusters": []keys{
		{"dsn": first, "slots": "0-127"}, {"dsn": second.DSN("postgres"), "slots": "128-255"},
	}})
	s.run(t, "slots", "spread")
	// A row and its text id may be in different databases.
	items := query(t, first, "select name from text_ids join items on item_id = key_number")
	names := query(t, first, "select name from text_ids")
	require.Greater(t, len(items), guardItems/8)
	require.Less(t, len(items), guardItems*3/4)
	s.endureOne(t, stopped(second, second.Start), firstDatabaseAnswers(items, names))
}

// firstDatabaseAnswers promises that its items are whole for its users. A viewer whose text id is in the failed database
// gets the counts of the public ones, unless a block may apply.
func firstDatabaseAnswers(items, users map[string]bool) promise {
	return func(o *oracle, during *outage, found *findings) {
		for _, f := range during.feeds {
			known := users[userID(f.user)]
			for _, item := range f.items {
				public := !private(item) && !o.blockMayApply(f.user)
				switch {
				case !items[itemID(item)] || !o.sees(f.user, item):
				case known && !f.shows(item):
					found.addFeed("an item of the first database fails", f, item, "")
				case known && !f.knowsOwn(item):
					found.addFeed("an own reaction in the first database is unknown", f, item, "")
				case public && !f.shows(item):
					found.addFeed("an item of the first database fails for a user of the second", f, item, "")
				}
			}
		}
	}
}

func smallService(t *testing.T, tier int, postgres keys) *service {
	t.Helper()
	s := newService(t, tier, newDataset(guardItems), postgres)
	s.importCatalog(t)
	s.importRows(t, "likes", s.reactionRows())
	s.start(t, 2)
	return s
}

func (s *service) endureOne(t *testing.T, f fault, promised promise) {
	t.Helper()
	s.endure(t, guardRate, f, whileDown(promised))
	s.recount(t)
}

// whileDown leaves the recovery to the nightly drill. Whether a starting server answers in time depends on the machine.
func whileDown(promised promise) promise {
	return func(o *oracle, during *outage, found *findings) {
		down := *during
		down.feeds = slices.DeleteFunc(slices.Clone(during.feeds), func(f *feed) bool { return f.to.After(during.down.to) })
		down.clicks = slices.DeleteFunc(slices.Clone(during.clicks), func(c *click) bool { return c.to.After(during.down.to) })
		promised(o, &down, found)
	}
}
