package drilltest_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/suites/tiertest"
)

func hangs(server interface {
	Pause(testing.TB)
	Unpause(testing.TB)
},
) fault {
	return fault{begin: server.Pause, end: server.Unpause}
}

func (f *fleet) masterHangs(addr string) fault {
	return fault{
		begin: func(tb testing.TB) { f.redis.PauseNode(tb, addr) },
		end:   func(tb testing.TB) { f.redis.UnpauseNode(tb, addr) },
	}
}

func (f *fleet) aggregatorHangs() fault {
	return fault{
		begin: func(tb testing.TB) { require.NoError(tb, f.aggregator.Pause()) },
		end:   func(tb testing.TB) { require.NoError(tb, f.aggregator.Signal(syscall.SIGCONT)) },
	}
}

func (f *fleet) aggregatorRestarts() fault {
	restart := func(tb testing.TB) {
		require.NoError(tb, f.aggregator.Stop())
		require.NoError(tb, f.aggregator.Start(tb.Context()))
	}
	return fault{begin: restart, end: nothing}
}

func (f *fleet) aggregatorJoins(t *testing.T) fault {
	t.Helper()
	var second *tiertest.Server
	return fault{
		begin: func(testing.TB) { second = f.serve(t, f.bin, "--roles", "aggregator") },
		end:   func(tb testing.TB) { require.NoError(tb, second.Stop()) },
	}
}

// lastDatabase is the one that fails.
var lastDatabase = databaseName(fleetDatabases - 1)

func (f *fleet) databaseDown(t *testing.T) fault {
	t.Helper()
	return fault{
		begin: func(testing.TB) {
			f.administer(t, "alter database "+lastDatabase+" allow_connections false")
			f.administer(t, "select pg_terminate_backend(pid)::text from pg_stat_activity where datname = '"+lastDatabase+"'")
		},
		end: func(testing.TB) { f.administer(t, "alter database "+lastDatabase+" allow_connections true") },
	}
}

// namedIn makes a fault also want each instance's /readyz to name the node.
func (f *fleet) namedIn(event fault, node string) fault {
	begin := event.begin
	event.begin = func(tb testing.TB) {
		begin(tb)
		for _, instance := range f.instances {
			named := func() bool {
				ready := send(tb.Context(), http.MethodGet, instance.AdminURL+"/readyz", "", "")
				return ready.status == http.StatusOK && strings.Contains(ready.text, node)
			}
			require.Eventually(tb, named, patience, 100*time.Millisecond, "/readyz names %s", node)
		}
	}
	return event
}

// rightAnswers promises nothing beyond what the oracle checks.
func rightAnswers(*oracle, *outage, *findings) {}

// nothingFails allows stale counts and unknown own reactions.
func nothingFails(_ *oracle, during *outage, found *findings) {
	for _, f := range during.allFeeds {
		if f.outcome() == failed || f.outcome() == partial {
			found.addFeed("a feed fails", f, f.items[0], "")
		}
	}
	for _, c := range during.clicks {
		if c.outcome() == failed {
			found.addClick("a click fails", c)
		}
	}
}

// spoolsOnly promises that the likes of all but the given partitions reach the log.
func (f *fleet) spoolsOnly(t *testing.T, partitions []int) promise {
	t.Helper()
	return func(o *oracle, during *outage, found *findings) {
		nothingFails(o, during, found)
		spooled := 0
		for _, c := range during.clicks {
			if c.outcome() != accepted {
				continue
			}
			spooled++
			if !slices.Contains(partitions, f.partitionOf(t, c.item)) {
				found.addClick("a like for a healthy broker is spooled", c)
			}
		}
		require.Positive(t, spooled)
		require.Less(t, len(partitions), fleetPartitions)
	}
}

func (f *fleet) partitionOf(t *testing.T, item int64) int {
	t.Helper()
	dsn := f.postgres.DSN(databaseName(0))
	key := number(t, dsn, fmt.Sprintf("select key_number from text_ids where name = '%s'", itemID(item)))
	return shard.Partition(likes.Item{Type: 1, ID: likes.ItemID(key)}, fleetPartitions)
}
