package page_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

func TestARequestLooksEachItemUpOnce(t *testing.T) {
	onInstance(t, options{}, func(in *instance) {
		in.read("visitor", numbered(0)...)
		in.pass(time.Minute)
		in.tier.before = func() { // a second lookup would find nothing
			for _, text := range numbered(0) {
				p := in.tier.counts.Records().Lock(in.item(text), 0)
				p.Peek().Value = records.Record{}
				p.Unlock()
			}
		}
		in.read("visitor", numbered(0)...)
		statements, _, _ := in.work()
		require.Equal(in.t, 1, statements)
		require.Zero(in.t, in.tier.missed)
	})
}

func TestOtherRoutesFindATextIDInItsRecord(t *testing.T) {
	onInstance(t, options{}, func(in *instance) {
		p := in.read("", numbered(0)...)
		keys, err := in.names.Keys(in.t.Context(), []ids.Name{{Kind: ids.Items, Text: "3"}}, ids.Cached)
		require.NoError(in.t, err)
		require.Equal(in.t, p.Items[3].ID.Key(), keys[0])
		statements, _, _ := in.work()
		require.Equal(in.t, 1, statements)

		clear(in.primary.names) // a failover loses the rows
		in.follower.Touch(journal.All)
		require.Equal(in.t, ids.Handle("3"), in.read("", numbered(0)...).Items[3].ID.Key())
	})
}

func TestNewItemsEvictNoCachedOne(t *testing.T) {
	onInstance(t, options{}, func(in *instance) {
		texts := numbered(0)
		in.read("", texts...)
		for n := range 10_000 {
			neighbor := likes.Item{Type: 2, ID: in.item(texts[n%10]).ID} // in the same bucket of the journal
			in.guard.ForgetItem(neighbor)
			in.follower.Touch(journal.Inserted(journal.OfItem(neighbor)))
		}
		in.read("", texts...)
		_, requested, _ := in.work()
		require.Equal(in.t, 10, requested)

		in.follower.Touch(journal.OfItem(in.item("1")))
		in.guard.ForgetItem(in.item("2"))
		in.read("", texts...)
		_, requested, _ = in.work()
		require.Equal(in.t, 12, requested, "changed items are read again")
	})
}

func TestAnItemInUseIsRenewedOffTheRequestsPath(t *testing.T) {
	onInstance(t, options{}, func(in *instance) {
		in.read("", numbered(10)...) // these are never read again
		for range 30 {
			in.read("", numbered(0)...)
			in.pass(time.Minute)
		}
		_, _, inUse := in.work()
		in.pass(time.Hour)
		_, requested, renewed := in.work()
		require.Equal(in.t, 20, requested)
		require.Zero(in.t, in.tier.missed)
		require.LessOrEqual(in.t, inUse, 10*int(30*time.Minute/records.RenewAt))
		require.LessOrEqual(in.t, renewed, inUse+10, "a renewal is no use")
	})
}

func TestARecordLivesForAnHourWhileTheTriggersAreWatched(t *testing.T) {
	for journaled, life := range map[bool]time.Duration{true: time.Hour, false: journal.MaxAge} {
		onInstance(t, options{journaled: journaled}, func(in *instance) {
			in.read("", numbered(0)...)
			in.read("", mixed...)
			in.put("public", "author", visibility.Private) // no trigger fires
			in.pass(life - 62*time.Second)
			in.read("", numbered(0)...)
			_, requested, _ := in.work()
			require.Equal(in.t, 15, requested)
			require.Zero(in.t, in.tier.missed)
			in.pass(62 * time.Second)
			in.sees("404", "", "public")
		})
	}
}

func TestADeletedTextIDDoesNotLiveForAnHour(t *testing.T) {
	onInstance(t, options{journaled: true}, func(in *instance) {
		key := in.read("", mixed...).Items[0].ID.Key()
		delete(in.primary.names, key)
		in.follower.Touch(journal.OfName(key))
		in.pass(journal.MaxAge)
		require.Equal(in.t, ids.Handle("public"), in.read("", mixed...).Items[0].ID.Key())
	})
}
