package migratetest

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// narrow rewrites a configuration of tier 3 so that it names its 4 partitions, and returns its path.
func (f *fixture) narrow(file string, oldNew ...string) string {
	f.likectl.Env = slices.DeleteFunc(f.likectl.Env, setsPartitions)
	return f.rewrite(file, "narrow.yaml", append(oldNew, "kafka: {", "kafka: {partitions: 4, ")...)
}

// widen returns the path of a copy of a narrow configuration, with a new topic.
func (f *fixture) widen(file, topic string, partitions int) string {
	return f.rewrite(file, topic+".yaml", "partitions: 4", fmt.Sprint("partitions: ", partitions), "likes3-", topic+"-", "dead-", "dead"+topic+"-")
}

// twoDatabases returns the replacement that adds a database to a configuration.
func (f *fixture) twoDatabases() []string {
	one := fmt.Sprintf("dsn: %q", f.dsn)
	return []string{one, fmt.Sprintf("clusters: [{%s, slots: 0-127}, {dsn: %q, slots: 128-255}]", one, newDatabase(f.t))}
}

// stallOldTopic rejects the windows of the first topic, as if its aggregators lagged.
const stallOldTopic = `
create table stalled as select;
create function stall() returns trigger language plpgsql as $$ begin
	if exists (select from stalled) then perform pg_sleep(0.1); return null; end if;
	return new;
end $$;
create trigger stall before update on likectl_log for each row when (new.topic like 'likes3-%' and new.next > old.next) execute function stall()`

// The old topic still has writes when the new one takes over.
func TestTier3ChangesALaggingTopic(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.dsn = newDatabase(t)
	file := f.narrow(f.config(3))
	f.serve("-c", file)
	f.flags = []string{"--data", f.data(0), "--admin", f.servers[0].AdminURL}
	wider := f.widen(file, "wider", 8)

	require.Contains(t, f.migrate(0, "plan", "--target", f.rewrite(file, "copy.yaml")), "already")
	require.Contains(t, f.migrate(2, "plan", "--target", f.widen(file, "likes3", 8)), "new names")
	require.Contains(t, f.migrate(2, "plan", "--target", f.widen(file, "widest", 512)), "256")
	f.do("start", "--target", wider)
	out := f.likectl.Expect(t, 2, "dlq", "replay", "--dry-run=false", "-c", file)
	require.Contains(t, out, "a migration is under way")

	l := &load{f: f, base: int(time.Now().UnixMicro())}
	kept, undone, row := edge{loyal, 0}, edge{owner, 0}, fmt.Sprint("\n", loyal, ",")
	require.NoError(t, f.sql(stallOldTopic))
	like := l.must(0, "POST", "/v1/like", l.body(kept), "")
	l.must(0, "POST", "/v1/like", l.body(undone), "")
	cutover := f.likectl.Command(t.Context(), append([]string{"migrate", "cutover", "--execute"}, f.flags...)...)
	require.NoError(t, cutover.Start())
	f.await("exists (select from likectl_migration, likectl_peers where record->>'step' = 'mixed-new' and state->>'confirmed' = record->>'sequence')")

	require.Equal(t, http.StatusOK, l.must(0, "DELETE", "/v1/like", l.body(undone), "").Status)
	f.await("exists (select from edges where not liked)") // the unlike has overtaken its like
	require.True(t, l.has(0, kept, like.Version()))
	var exported strings.Builder
	export := f.likectl.Command(t.Context(), append([]string{"export"}, f.flags...)...)
	export.Stdout = &exported
	require.NoError(t, export.Start())
	fleet.Await(t, patience, func() error {
		has := l.must(0, "GET", fmt.Sprintf("/v1/has_liked?user_id=%d&item_type=post&item_ids=%d", loyal, l.base), "", "")
		if _, _, stale := l.countsOrStale(0, 0, ""); !stale || !has.Stale() {
			return errors.New("reads that lack the old topic's like are not marked stale")
		}
		return nil
	})
	for range 2 { // enough time for the first export to end, if it did not wait
		require.NotContains(t, f.admin(0, "export", "--no-wait"), row)
	}

	require.NoError(t, f.sql("delete from stalled"))
	require.NoError(t, errors.Join(export.Wait(), cutover.Wait()))
	require.Contains(t, exported.String(), row, "an export waits for both topics")
	liked, _ := l.counts(0, 0, like.Version())
	require.Equal(t, 1, liked)

	// An append that was unconfirmed may reach the old topic after the new one has cached the count.
	liked, _ = l.counts(0, 1, "")
	require.Zero(t, liked)
	appendLike(t, "likes3-"+f.name, likes.ItemID(l.base+1))
	const epoch = "select epoch from likectl_meta"
	before := f.number(epoch)
	require.Regexp(t, `(?s)tier 3, topic likes3-\S+ -> wider-.*with topic wider-`, f.migrate(0, "finish", "--execute"))
	require.Greater(t, f.number(epoch), before, "cached counts are outdated")
	fleet.Await(t, patience, func() error {
		if liked, _ := l.counts(0, 1, ""); liked != 1 {
			return errors.New("the cached count lacks the old topic's last like")
		}
		return nil
	})
	require.Empty(t, l.failures)

	for _, args := range [][]string{{"slots", "move", "--slots", "0", "--to", "0"}, {"dlq", "replay", "--dry-run=false"}} {
		out = f.likectl.Expect(t, 2, append(args, "-c", file)...)
		require.Contains(t, out, "has closed topic likes3-")
	}
	f.likectl.Expect(t, 0, "dlq", "replay", "--dry-run=false", "-c", f.rewrite(wider, "old-letters.yaml", "deadwider-", "dead-"))

	require.NoError(t, os.Remove(wider))
	refusesLikesAfterBlindStart(t, l, file)
}

// refusesLikesAfterBlindStart starts an instance with the configuration of a closed topic while the database is down.
// The instance cannot open the topic that serves, because the target's file is gone.
func refusesLikesAfterBlindStart(t *testing.T, l *load, old string) {
	f, database := l.f, containers.SharedPostgres(t).Addr()
	proxy := containers.NewProxy(t, database)
	proxy.Down(t)
	data := fleet.SecretOf(t, f.data(0)).NewFolder(t)
	s := f.likectl.NewServer(t, "-c", f.rewrite(old, "blind.yaml", database, proxy.Addr()), "--data", data)
	f.servers = append(f.servers, s)
	require.NoError(t, s.Launch())
	fleet.Await(t, patience, func() error {
		_, err := l.call(t.Context(), 1, "GET", "/healthz", "", "")
		return err
	})
	proxy.Up(t)
	f.await("exists (select from likectl_peers where state->>'problem' <> '')")
	require.Never(t, func() bool {
		like, _ := l.call(t.Context(), 1, "POST", "/v1/like", l.body(edge{loyal, 2}), "")
		view, _ := l.call(t.Context(), 1, "POST", "/v1/view", l.body(edge{loyal, 2}), "")
		return like.Status/100 == 2 || view.Status/100 == 2
	}, 3*time.Second, 100*time.Millisecond, "a write to the closed topic is lost")
}

// Each step has its own service with two databases. Either the driver dies with its work done, or all instances at once.
func TestKilledWhileTier3Grows(t *testing.T) {
	longtest.Only(t, "interrupted")
	for i, step := range []migrate.Step{migrate.Starting, migrate.Copying, migrate.Prepared, migrate.MixedOld, migrate.MixedNew, migrate.Switched, migrate.Closing} {
		place := []string{"before leaving ", "before following "}[(i+int(longtest.Seed()%2))%2] + string(step)
		t.Run(place, func(t *testing.T) {
			f := newFixture(t)
			f.likectl.Bin = fleet.Build(t, "killpoints")
			f.dsn = newDatabase(t)
			file := f.narrow(f.config(3), f.twoDatabases()...)
			f.serve("-c", file)
			f.serve("-c", file)
			f.flags = []string{"--data", f.data(0), "-c", file}
			killedOnWay(t, f, []string{"--target", f.widen(file, "wider", 8)}, 3, place)
			require.Equal(t, 8, f.number("select count(*) from likectl_log where topic like 'wider-%' and partition < 8 and member is not null"))
		})
	}
}

// The second attempt follows a rollback, and slots move before and after.
func TestChangesWhileTier3Grows(t *testing.T) {
	longtest.Only(t, "migrate")
	p := newProduct(t)
	p.dsn = newDatabase(t)
	file := p.narrow(p.file(3), p.twoDatabases()...)
	first, second := p.widen(file, "first", 8), p.widen(file, "second", 8)
	move := func(file, slots, to string) func() {
		return func() { p.likectl.Run(t, "slots", "move", "--slots", slots, "--to", to, "-c", file) }
	}
	for range 2 {
		p.launch("-c", file)
	}
	p.during(p.commands, move(file, "140-255", "0"), p.step("start", "--target", first), p.step("cutover"), p.kill, p.step("rollback"))
	p.during(p.step("start", "--target", second), p.kill, p.step("cutover"), p.step("finish"), p.kill)
	p.during(move(second, "10-255", "1"), p.commands)
	p.admin(0, "reconcile", "--all", "--dry-run")
}

// rewrite writes a copy of a file with some texts replaced, and returns its path.
func (f *fixture) rewrite(from, name string, oldNew ...string) string {
	text, err := os.ReadFile(from)
	require.NoError(f.t, err)
	return f.write(name, strings.NewReplacer(oldNew...).Replace(string(text)))
}
