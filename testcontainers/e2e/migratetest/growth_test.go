package migratetest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

func setsPartitions(v string) bool { return strings.HasPrefix(v, "LIKECTL_KAFKA_PARTITIONS") }

// await returns within a moment of when a condition holds in the first database.
func (f *fixture) await(condition string) {
	f.t.Helper()
	require.NoError(f.t, f.sql("set statement_timeout = '3min'; do $$ begin while not ("+condition+") loop perform pg_sleep(0.005); end loop; end $$"))
}

// number returns the result of a query in the first database.
func (f *fixture) number(query string, args ...any) int {
	return fleet.Number(f.t, f.dsn, query, args...)
}

// stallHandover delays the first process that takes items over, so that it can be killed while no database has them.
const stallHandover = `
create sequence handovers;
create function stall() returns trigger language plpgsql as $$ begin perform pg_sleep(1) where nextval('handovers') = 1; return new; end $$;
create trigger stall before update on likectl_slots for each row when (new.catalog_home is not null) execute function stall()`

// Tier 4 gains a database and doubles its partitions under load, with a hot item and a kill -9 in each move. It has
// text ids and private items, which are spread too.
func TestTier4Grows(t *testing.T) {
	longtest.Only(t, "migrate")
	f := newFixture(t)
	f.dsn = newDatabase(t)
	f.likectl.Env = append(slices.DeleteFunc(f.likectl.Env, setsPartitions), textIDs...)
	second := &fixture{t: t, dsn: newDatabase(t)}
	file := f.rewrite(f.config(4), "tier4.yaml", "kafka: {", "kafka: {partitions: 4, ")
	f.serve("-c", file)
	f.serve("-c", file)
	f.flags = []string{"--data", f.data(0), "-c", file}
	run := func(want int, args ...string) string {
		t.Helper()
		return f.likectl.Expect(t, want, append(args, "-c", file)...)
	}
	l := startLoad(f)
	l.crashes.Store(true)
	p := startPosting(l)
	f.admin(0, "hot", "promote", fmt.Sprint("post:", l.base))

	f.rewrite(file, "tier4.yaml", fmt.Sprintf("dsn: %q", f.dsn), fmt.Sprintf("clusters: [{dsn: %q}, {dsn: %q}]", f.dsn, second.dsn))
	run(0, "schema", "up")
	for _, s := range f.servers {
		require.NoError(t, s.Stop())
		require.NoError(t, s.Start(t.Context()))
	}
	run(0, "slots", "spread")
	half := fmt.Sprintf("%d-255/2", f.number("select likectl_slot(1::smallint, key_number) from text_ids where name = $1", fmt.Sprint(l.base))%2) // with the hot item
	killMoveAt := func(condition string) {
		move := f.likectl.Command(t.Context(), "slots", "move", "--slots", half, "--to", "1", "-c", file)
		move.Stderr = t.Output()
		require.NoError(t, move.Start())
		f.await(condition)
		require.NoError(t, move.Process.Kill())
		require.Error(t, move.Wait())
	}
	frozen := "exists (select from likectl_slots where position('\\x02' in states) > 0)"
	killMoveAt(frozen)
	f.await("not " + frozen)
	l.more()
	require.NoError(t, second.sql(stallHandover))
	const divided = "(select catalog_home is not null from likectl_slots)"
	killMoveAt(divided)
	second.await(divided)
	l.more()
	require.Contains(t, run(0, "slots", "list"), "items and text ids are being moved")
	t.Log(run(0, "slots", "move", "--slots", half, "--to", "1"))
	require.Contains(t, run(0, "slots", "list"), half)
	l.more()

	require.Contains(t, f.migrate(2, "plan", "--target", f.rewrite(file, "same.yaml", "partitions: 4", "partitions: 8")), "new names")
	f.do("start", "--target", f.rewrite(file, "wider.yaml", "partitions: 4", "partitions: 8", "likes4-", "wider-", "dead-", "dead8-"))
	f.do("cutover")
	l.more()
	f.do("rollback")
	f.requireAt("rolled back", 4)

	wider := f.rewrite(file, "again.yaml", "partitions: 4", "partitions: 8", "likes4-", "again-", "dead-", "dead8-")
	f.do("start", "--target", wider)
	cutover := f.likectl.Command(t.Context(), append([]string{"migrate", "cutover", "--execute"}, f.flags...)...)
	require.NoError(t, cutover.Start())
	f.await("exists (select from likectl_migration where record->>'step' = 'mixed-new')")
	require.NoError(t, f.servers[1].Kill())
	l.more()
	require.NoError(t, f.servers[1].Start(t.Context()))
	require.NoError(t, cutover.Wait())
	f.do("finish")
	f.requireAt("finished", 4)

	file = wider
	f.await("(select clock_timestamp() - changed_at > '15s' from likectl_slots)")
	t.Log(run(0, "slots", "clean"), run(0, "slots", "list"))
	require.Contains(t, f.admin(0, "hot"), fmt.Sprint(l.base))
	p.verify()

	const rows = "select count(*) from items"
	here, there := f.number(rows), second.number(rows)
	require.Positive(t, min(here, there))
	require.Equal(t, len(p.ids)+1, here+there)
	require.Contains(t, run(0, "key", "collect", "--dry-run", "-o", "json"), fmt.Sprintf(`"ids":%d,`, len(p.ids)+1+items))
	backup, restored := filepath.Join(f.dir, "backup"), &fixture{t: t, dsn: newDatabase(t)}
	run(0, "backup", backup)
	f.likectl.Run(t, "restore", backup, "--dsn", restored.dsn, "--data", f.data(0))
	require.Equal(t, here+there, restored.number(rows+" join text_ids on key_number = item_id where level = 3"))
	t.Log(run(0, "slots", "spread", "--undo"))
	require.Equal(t, []int{here + there, 0}, []int{f.number(rows), second.number(rows)})
	l.finish()
}

func TestANewWideServiceHasAlignedSlots(t *testing.T) {
	longtest.Only(t, "migrate")
	f := newFixture(t)
	f.dsn = newDatabase(t)
	f.likectl.Env = slices.DeleteFunc(f.likectl.Env, setsPartitions)
	text, err := os.ReadFile(f.config(4))
	require.NoError(t, err)
	wide := strings.Replace(string(text), "kafka: {", "kafka: {partitions: 512, ", 1)
	file := f.write("two.yaml", strings.Replace(wide, fmt.Sprintf("dsn: %q", f.dsn), fmt.Sprintf("clusters: [{dsn: %q}, {dsn: %q}]", f.dsn, newDatabase(t)), 1))
	f.serve("-c", file)
	_, out := f.likectl.Try(t.Context(), "slots", "list", "-c", file)
	require.Contains(t, out, "1-255/2")
	startLoad(f).finish()
}
