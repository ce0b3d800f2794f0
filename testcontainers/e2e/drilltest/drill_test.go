package drilltest_test

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

const buffers = "shared_buffers=512MB"

// TestDrill takes each tier through every fault, first without a replica and then with one.
func TestDrill(t *testing.T) {
	longtest.Only(t, "drill")
	data := fullDataset(t)
	rate := setting(t, "LIKECTL_TEST_RATE", 100, 10)

	// Items and blocks are stored alike at all tiers, so they are imported once.
	catalog := containers.StartHostPostgres(t, buffers)
	newService(t, 1, data, keys{"dsn": catalog.DSN("postgres")}).importCatalog(t)
	query(t, catalog.DSN("postgres"), "vacuum analyze")

	for tier := 1; tier <= 4; tier++ {
		t.Run(fmt.Sprint("tier", tier), func(t *testing.T) {
			primary := catalog.StartCopy(t, buffers)
			s := newService(t, tier, data, keys{"dsn": primary.DSN("postgres")})
			s.importRows(t, "likes", data.reactionRows())

			t.Log("without a replica; the standby is only there to be promoted")
			pair := primary.StartStandby(t, buffers)
			s.config["postgres"] = keys{"dsn": pair.DSN("postgres")}
			s.endureAll(t, rate, pair, cacheAnswers)

			t.Log("with a replica")
			pair = pair.Standby.StartStandby(t, buffers)
			s.config["postgres"] = withReplica(tier, pair)
			s.endureAll(t, rate, pair, replicaAnswers)
			s.recount(t)
		})
	}
}

// Each release reads the sets that the other has stored and noted its likes in.
func TestDrillBesideTheLastRelease(t *testing.T) {
	longtest.Only(t, "drill")
	old := tiertest.LastRelease(t)
	for _, tier := range []int{2, 3} {
		t.Run(fmt.Sprint("tier", tier), func(t *testing.T) {
			primary := containers.StartHostPostgres(t)
			s := smallService(t, tier, keys{"dsn": primary.DSN("postgres")})
			s.instances = append(s.instances, s.serve(t, old))
			s.awaitHealth(t)
			s.endure(t, 2*guardRate, uneventful("both releases serve", 10*time.Second), rightAnswers)
			s.endureOne(t, stopped(primary, primary.Start), cacheAnswers)
		})
	}
}

// endureAll takes three new instances through every fault. The standby ends as the primary.
func (s *service) endureAll(t *testing.T, rate int, pair *containers.PostgresPair, promised promise) {
	t.Helper()
	s.start(t, 3)
	first := restarted(pair)
	if s.tier >= 4 {
		s.awaitFilters(t)
		first.warmUp = time.Minute // Cassandra's compiler takes most of a core during its first two minutes of reads
	}
	for _, f := range []fault{first, stopped(pair.Primary, pair.StartPrimary), hung(pair.Primary), failedOver(pair)} {
		s.endure(t, rate, f, promised)
	}
}

func fullDataset(t *testing.T) *dataset {
	t.Helper()
	return newDataset(int64(setting(t, "LIKECTL_TEST_ITEMS", 1_000_000, 1000)))
}

// setting reads a number from the environment.
func setting(t *testing.T, name string, standard, least int) int {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(standard)))
	require.NoError(t, err, name)
	require.GreaterOrEqual(t, n, least, name)
	return n
}

// query runs a statement, and returns the set of texts in its only column.
func query(t *testing.T, dsn, statement string) map[string]bool {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	rows, _ := conn.Query(t.Context(), statement)
	texts, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	set := map[string]bool{}
	for _, text := range texts {
		set[text] = true
	}
	return set
}
