package migratetest

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// importLikes adds n likes, each of a new user and a new item.
func (p *product) importLikes(n int) {
	rows := []byte("user_id,item_type,item_id\n")
	for range n {
		p.imported++
		rows = fmt.Appendf(rows, "reader%d,post,/page%[1]d\n", p.imported)
	}
	p.admin(0, "import", p.write("many.csv", string(rows)))
}

// sharing runs a step, in which no instance may do more than 35 % of each kind of work.
func (f *fixture) sharing(step func(), kinds ...string) {
	f.t.Helper()
	logs := func() []string {
		return tables.Map(f.servers, func(s *fleet.Server) string {
			log, err := s.Log()
			require.NoError(f.t, err)
			return log
		})
	}
	before := logs()
	step()
	for _, kind := range kinds {
		each, total := make([]int, len(before)), 0
		for n, log := range logs() {
			for _, found := range regexp.MustCompile(`instance's share.*`+kind+`\W+rows\W+(\d+)`).FindAllStringSubmatch(log[len(before[n]):], -1) {
				rows, _ := strconv.Atoi(found[1]) // digits
				each[n], total = each[n]+rows, total+rows
			}
		}
		f.t.Logf("shares of %s: %v", kind, each)
		require.Less(f.t, slices.Max(each), total*35/100, kind)
	}
}

// background starts a subcommand that waits for the migration.
func (f *fixture) background(args ...string) (stop func()) {
	cmd := f.likectl.Command(f.t.Context(), slices.Concat([]string{"migrate"}, args, f.flags)...)
	cmd.Stdout, cmd.Stderr = f.t.Output(), f.t.Output()
	require.NoError(f.t, cmd.Start())
	return func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // it may have ended
}

// awaitCheckpoint waits for a checkpoint's field to meet a condition in SQL.
func (f *fixture) awaitCheckpoint(name, field, condition string) {
	f.t.Helper()
	f.await(fmt.Sprintf("exists (select from likectl_migration where record->'checkpoints'->'%s'->>'%s' %s)", name, field, condition))
}

func fourInstances(t *testing.T, tier int) *product {
	longtest.Only(t, "backfills")
	p := newProduct(t)
	p.dsn = newDatabase(t)
	p.likectl.Env = append(p.likectl.Env, "LIKECTL_HTTP_REQUEST_TIMEOUT=15s")
	file := p.file(tier)
	for range 4 {
		p.launch("-c", file)
	}
	p.importLikes(600)
	return p
}

func TestInstancesShareTheMoveToTier4(t *testing.T) {
	p := fourInstances(t, 3)
	p.commands()
	p.sharing(func() {
		p.do("start", "--target", p.file(4))
		p.importLikes(400)
		// A relay that restarts repeats what came after its checkpoint.
		p.await("(select sum(n::int) >= 1000 from likectl_migration, jsonb_array_elements_text((record->'checkpoints'->'relay'->0)::jsonb) n)")
		p.do("run")
	}, "backfill", "relay", "edges 0", "edges 1", "counts 1", "counts 2")
}

func TestInstancesShareTheMoveToTier3(t *testing.T) {
	p := fourInstances(t, 4)
	p.commands()
	p.sharing(p.step("start", "--target", p.file(3)), "backfill")

	// An instance dies during a verification, and the others take over its ranges and partitions.
	const lostCounts = 20
	const deletion = "delete from edge_counts where ctid = any(array(select ctid from edge_counts where counter = 1 limit %d))"
	require.NoError(t, p.sql(fmt.Sprintf(deletion, lostCounts)))
	p.repaired = lostCounts
	p.during(func() {
		defer p.background("verify", "--repair", "--execute", "--max-rate", "400")()
		p.awaitCheckpoint("verify repair=true edges 0", "Rows", "<> '0'")
		require.NoError(t, p.servers[1].Kill())
		p.await("exists (select from likectl_migration where record->'verified' is not null)")
		v := p.status().Record.Verified
		require.EqualValues(t, lostCounts, v.Differences, v.Examples)
		require.NoError(t, p.servers[1].Start(t.Context()))
	}, p.step("run", "--max-rate", "50000"))
	p.requireAt("finished", 3)
}

func TestInstancesShareAJoin(t *testing.T) {
	p := fourInstances(t, 4)
	p.await("(select count(*) >= 600 from edge_counts)") // an import ends before its likes are counted
	require.NoError(t, p.sql(`insert into counters (counter, item_type, item_id, count, version) select 2, item_type, item_id, 1, 1 from edge_counts`))
	region := func(name, dsn, redis, kafka, keyspace string) string {
		return fmt.Sprintf("  - {name: %s, postgres: [%q], redis: [%q], kafka: [%q], cassandra: [%q], keyspace: %s_%s}\n",
			name, dsn, redis, kafka, containers.SharedCassandra(t).Addr(), keyspace, p.name)
	}
	file := p.write("tier5.yaml", fmt.Sprintf("tier: 5\nkafka: {topic: likes4-%s, dead_letter_topic: dead-%[1]s, replication: 1, min_isr: 1}\n", p.name)+
		"cassandra: {replication: 1, allow_unsafe: true}"+p.settings+"regions:\n"+
		region("home", p.dsn, containers.SharedRedis(t).Addr(), containers.SharedKafka(t).Addr(), "likes")+
		region("far", containers.SharedPostgres(t).Database(t), containers.StartRedis(t).Addr(), containers.StartKafka(t).Addr(), "far"))
	far := []string{"-c", file, "--region", "far"}
	p.likectl.Run(t, append([]string{"schema", "up"}, far...)...)
	p.sharing(func() {
		defer p.background("start", "--target", file, "--execute")()
		p.await("exists (select from likectl_migration where record->'progress'->>'waiting' like 'start the servers%')")
	}, "far text_ids", "far views and shares", "far edges")
	p.serve(far...)
	p.likectl.Expect(t, 0, "regions", "verify", "-c", file, "--region", "home", "--grace", "1m")
}
