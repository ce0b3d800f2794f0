package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
	"likectl/testcontainers/support/porttest"
)

// aMoveNamesTheViewsThatItEnds covers a view, one on top of it, and a function.
func aMoveNamesTheViewsThatItEnds(t *testing.T, broker string) {
	dsn := containers.SharedPostgres(t).Database(t)
	s, _ := onPostgres(t, "", dsn, "")
	_, target := onPostgres(t, broker, dsn, "")
	s.writeFile("target.yaml", target)
	s.start()
	db := connectTo(t, dsn, `create schema app; create view app.unrelated as select 1;
		create view app.scores as select * from likectl_counts;
		create materialized view app.best as select * from app.scores;
		create function app.liked() returns bigint language sql begin atomic select count(*) from likectl_likes; end`)

	refusal := s.fails(1, "migrate", "--target", "target.yaml", "--execute", "--admin", "http://"+s.admin)
	require.Contains(t, refusal, "app.best, app.liked(), app.scores")
	require.NotContains(t, refusal, "unrelated")
	_, err := db.Exec(t.Context(), "select * from app.scores; drop schema app cascade")
	require.NoError(t, err)

	plan := s.run("migrate", "plan", "--target", "target.yaml")
	require.Regexp(t, "WARN  SQL views: .*likectl_counts", plan)

	// As the plan says, they work until the migration finishes.
	s.migrateTo(target, "start", "cutover")
	_, err = db.Exec(t.Context(), "select * from likectl_counts")
	require.NoError(t, err)
	s.run("migrate", "finish", "--execute")
	_, err = db.Exec(t.Context(), "select * from likectl_counts")
	require.ErrorContains(t, err, "only at tiers 1 and 2")
}

func TestAMoveNamesTheViewsOnSQLite(t *testing.T) {
	longtest.Program(t, "sqlite3")
	s := startWith(t, walkBackends)
	s.shell("sqlite3 -cmd '.timeout 9000' data/likes.db 'create view scores as select * from likectl_counts; " +
		"create view best as select * from Scores; create view unrelated as select 1 as high_scores'")

	refusal := s.fails(1, "migrate", "--to", "3", "--execute")
	require.Contains(t, refusal, "best, scores")
	require.NotContains(t, refusal, "unrelated")
	s.run("migrate", "--to", "2", "--execute")

	s.shell("sqlite3 -cmd '.timeout 9000' data/likes.db 'drop view best; drop view scores'")
	require.Regexp(t, `SQL\s+views\s+stop\s+working`, s.run("migrate", "plan", "--to", "3"))
}

func TestAPlanDoesNotSayThatLikesWaitForItsTarget(t *testing.T) {
	t.Parallel()
	s, file := onPostgres(t, "", containers.SharedPostgres(t).Database(t), "")
	s.writeFile("target.yaml", fmt.Sprintf("tier: 3%sredis: {addrs: [%q]}\nkafka: {addrs: [%q]}",
		file[len("tier: 1"):], porttest.MustAddr(t), porttest.MustAddr(t)))
	s.start()

	refusal := s.fails(1, "migrate", "plan", "--target", "target.yaml", "--admin", "http://"+s.admin)
	require.Contains(t, refusal, "FAIL  kafka")
	require.NotRegexp(t, `spool\s+likes|are\s+spooled`, refusal)
}

func TestAPlanSaysHowToWriteItsTarget(t *testing.T) {
	t.Parallel()
	dsn := containers.SharedPostgres(t).Database(t)
	s, _ := onPostgres(t, "", dsn, ownSettings)
	initCommand := regexp.MustCompile("likectl config init [^`]*")

	target := s.shell(initCommand.FindString(s.fails(2, "migrate", "plan", "--to", "3")))
	require.Contains(t, target, "tier: 3")
	require.Contains(t, target, "issuer: shop")

	// Without a file, the user fills in the database.
	refusal, err := s.bareCommand("migrate", "plan", "--to", "3", "--dsn", dsn).CombinedOutput()
	require.EqualError(t, err, "exit status 2")
	target = s.shell(strings.Replace(initCommand.FindString(string(refusal)), "DSN", "'"+dsn+"'", 1))
	require.Contains(t, target, "tier: 3")
	require.NotContains(t, target, "embedded")
}

func TestAMigrationPrintsItsNextCommand(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.data = "my likes"
	s.startWithoutFile()

	out := s.bare("migrate", "start", "--to", "2", "--execute")
	for _, action := range []string{"cutover", "finish"} {
		next := printedCommand.FindStringSubmatch(out)
		require.NotNil(t, next, out)
		require.Contains(t, next[1], action)
		out = s.shell(next[1])
	}
	require.Contains(t, out, "tier 1 -> 2: finished")
}
