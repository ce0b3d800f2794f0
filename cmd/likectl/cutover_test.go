package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// version is a version of the application in docs/cutover.md.
type version = int32

const (
	onlyTable version = iota
	tableFirst
	bothOrNeither
	onlyLikectl
)

// application is two instances of a product with its own table of likes.
type application struct {
	db       *pgxpool.Pool
	api      fleet.Client
	url      string
	versions [2]atomic.Int32
	clicks   atomic.Int64
}

// click sends a like or an unlike to one of the instances. One in ten of its calls to likectl fails, and some are slow.
func (a *application) click(ctx context.Context, random *rand.Rand, e fleet.Edge, liked bool) error {
	statement, method := "delete from likes where user_id = $1 and post_id = $2", http.MethodDelete
	if liked {
		statement, method = "insert into likes (user_id, post_id) values ($1, $2) on conflict do nothing", http.MethodPost
	}
	pause := func() {
		if random.IntN(20) == 0 {
			_ = retry.Sleep(ctx, 600*time.Millisecond)
		}
	}
	callLikectl := func() error {
		pause()
		defer pause()
		if random.IntN(10) == 0 {
			return errors.New("the connection was refused")
		}
		response, err := a.api.Send(ctx, method, a.url+"/v1/like", e.JSON())
		if err == nil && response.Status >= http.StatusMultipleChoices {
			err = errors.New(response.Body)
		}
		return err
	}

	switch v := a.versions[random.IntN(2)].Load(); v {
	case onlyLikectl:
		return callLikectl()
	case bothOrNeither:
		return pgx.BeginFunc(ctx, a.db, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, statement, e.User, e.Item); err != nil {
				return err
			}
			return callLikectl()
		})
	default:
		_, err := a.db.Exec(ctx, statement, e.User, e.Item)
		if err == nil && v == tableFirst {
			_ = callLikectl()
		}
		return err
	}
}

// setDeleted deletes a post softly or restores it, in the table and in likectl.
func (a *application) setDeleted(ctx context.Context, post string, deleted bool) error {
	method, body := http.MethodPut, fmt.Sprintf(`{"item_type":"post","item_id":%q,"state":"live"}`, post)
	if deleted {
		method, body = http.MethodDelete, fmt.Sprintf(`{"item_type":"post","item_id":%q}`, post)
	}
	return pgx.BeginFunc(ctx, a.db, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "update posts set deleted = $2 where id = $1", post, deleted); err != nil {
			return err
		}
		response, err := a.api.Send(ctx, method, a.url+"/v1/items", body)
		if err == nil && response.Status != http.StatusOK {
			err = errors.New(response.Body)
		}
		return err
	})
}

// deploy changes one instance after the other, with clicks in between.
func (a *application) deploy(t *testing.T, v version) {
	for i := range a.versions {
		a.versions[i].Store(v)
		enough := a.clicks.Load() + 200
		require.Eventually(t, func() bool { return a.clicks.Load() > enough }, time.Minute, 10*time.Millisecond)
	}
}

func cutoverPage(t *testing.T) string {
	page, err := os.ReadFile("../../docs/cutover.md")
	require.NoError(t, err)
	return string(page)
}

// cutoverCommands returns the arguments of the commands under the heading of docs/cutover.md that begins with a text.
func cutoverCommands(t *testing.T, heading string, variables *strings.Replacer) (commands [][]string) {
	_, section, found := strings.Cut(cutoverPage(t), "\n## "+heading)
	require.True(t, found, heading)
	section, _, _ = strings.Cut(section, "\n## ")
	for _, command := range regexp.MustCompile(`(?m)^likectl (.*)`).FindAllStringSubmatch(section, -1) {
		args := strings.Fields(command[1])
		for i := range args {
			args[i] = variables.Replace(args[i])
		}
		commands = append(commands, args)
	}
	return commands
}

// runAsAdvised runs a command. If it is refused, it runs it again with the flag that the refusal names.
func runAsAdvised(t *testing.T, likectl fleet.Program, args []string) string {
	code, out := likectl.Try(t.Context(), args...)
	if advice := regexp.MustCompile(`add --max-unlikes (\d+), or more`).FindStringSubmatch(out); advice != nil {
		code, out = likectl.Try(t.Context(), append(args, "--max-unlikes", advice[1]+"0")...)
	}
	require.Zero(t, code, out)
	return out
}

// loadExport runs the SQL of docs/cutover.md as psql would, and returns the table's likes as JSON lines.
func loadExport(t *testing.T, db *pgxpool.Pool, folder string) (rows string) {
	script := regexp.MustCompile("(?s)```sql\n(.*?)\\\\copy (\\w+) from '(.*?)'(.*?)\n(.*?)```").FindStringSubmatch(cutoverPage(t))
	before, table, name, options, after := script[1], script[2], script[3], script[4], script[5]
	export, err := os.ReadFile(filepath.Join(folder, name))
	require.NoError(t, err)

	require.NoError(t, db.AcquireFunc(t.Context(), func(conn *pgxpool.Conn) error {
		_, errBefore := conn.Exec(t.Context(), before)
		_, errCopy := conn.Conn().PgConn().CopyFrom(t.Context(), bytes.NewReader(export), "copy "+table+" from stdin"+options)
		_, errAfter := conn.Exec(t.Context(), after)
		return errors.Join(errBefore, errCopy, errAfter)
	}))
	const asJSON = `select string_agg(json_build_object('user_id', user_id, 'item_id', post_id)::text, e'\n') from likes`
	require.NoError(t, db.QueryRow(t.Context(), asJSON).Scan(&rows))
	return rows
}

func TestTheCutoverLosesNoClick(t *testing.T) {
	t.Parallel()
	for _, tier := range longtest.Pick([]int{1}, []int{1, 3, 4}) {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) { followTheCutover(t, tier) })
	}
}

func backendsOf(t *testing.T, tier int, pg *containers.Postgres) string {
	file := fmt.Sprintf("tier: %d\nids: {users: text, items: text}\npostgres: {dsn: %q}\n", tier, pg.Database(t))
	if tier >= 3 {
		file += fmt.Sprintf("redis: {addrs: [%q]}\nkafka: {addrs: [%q], replication: 1, min_isr: 1, timeout: 30s}\n",
			containers.StartRedis(t).Addr(), containers.StartKafka(t).Addr())
	}
	if tier >= 4 {
		file += fmt.Sprintf("cassandra: {addrs: [%q], replication: 1, timeout: 20s}\n", containers.StartCassandra(t).Addr())
	}
	return file
}

func followTheCutover(t *testing.T, tier int) {
	pg := containers.SharedPostgres(t)
	old := pg.Database(t)
	require.NoError(t, fleet.SQL(t, old, `
		create table posts (id text primary key, deleted boolean not null default false);
		insert into posts select 'post-' || n from generate_series(0, 6) n;
		create table likes (user_id text, post_id text references posts on delete cascade,
			created_at timestamp(0) default now(), primary key (user_id, post_id));
		insert into likes select '@early-' || n, 'post-' || n % 7, '2021-01-01' from generate_series(1, 500) n`))
	record := new(fleet.Record)
	for n := 1; n <= 500; n++ {
		record.Acknowledge(fleet.Edge{User: fmt.Sprint("@early-", n), Item: fmt.Sprint("post-", n%7)}, true)
	}

	file, data := fleet.TempFile(t, "likectl.yaml", backendsOf(t, tier, pg)), t.TempDir()
	likectl := fleet.Program{Bin: "likectl", Dir: t.TempDir()}.With("LIKECTL_DATA=" + data)
	likectl.Run(t, "schema", "up", "-c", file)
	server := likectl.Serve(t, "-c", file, "--data", data)
	const clients = 16
	db, err := pgxpool.New(t.Context(), fmt.Sprint(old, "&pool_max_conns=", clients))
	require.NoError(t, err)
	defer db.Close()
	app := &application{db: db, api: fleet.Client{Token: likectl.ServiceToken(t, data)}, url: server.URL}

	// Each client moves on to new users, so that most pairs have their last click in the middle of the cutover.
	traffic := fleet.NewTraffic(t)
	defer traffic.Stop()
	for client := range clients {
		random := rand.New(rand.NewPCG(longtest.Seed(), uint64(client)))
		traffic.Repeat(20*time.Millisecond, func(n int) {
			e := fleet.Edge{User: fmt.Sprintf("user-%d-%d", client, n/8-random.IntN(4)), Item: fmt.Sprint("post-", random.IntN(2))}
			liked := random.IntN(5) < 3
			if app.click(t.Context(), random, e, liked) == nil {
				record.Acknowledge(e, liked)
			}
			app.clicks.Add(1)
		})
	}

	// A moderator deletes and restores four of the other posts.
	moderator := rand.New(rand.NewPCG(longtest.Seed(), clients))
	traffic.Repeat(300*time.Millisecond, func(int) {
		if err := app.setDeleted(t.Context(), fmt.Sprint("post-", 2+moderator.IntN(4)), moderator.IntN(2) == 0); err != nil {
			t.Log("the moderator:", err)
		}
	})

	wholeTable := regexp.MustCompile(`QUERY='(.*)'`).FindStringSubmatch(cutoverPage(t))[1]
	livePosts := wholeTable + " where post_id in (select id from posts where not deleted)"
	follow := func(heading, query string) (last string) {
		for _, args := range cutoverCommands(t, heading, strings.NewReplacer("likectl.yaml", file, `"$OLD_DATABASE"`, old, `"$QUERY"`, query)) {
			last = runAsAdvised(t, likectl, args)
		}
		return last
	}
	app.deploy(t, onlyTable)
	app.deploy(t, tableFirst)
	follow("2.", wholeTable)

	const gone = "post-6"
	require.NoError(t, app.setDeleted(t.Context(), gone, true))
	require.NoError(t, fleet.SQL(t, old, "delete from posts where id = '"+gone+"'"))
	require.Regexp(t, `has added [1-9]\d* likes, removed [1-9]`, follow("3.", livePosts))

	app.deploy(t, bothOrNeither)
	require.Contains(t, follow("4.", livePosts), "likectl agrees with the source")
	app.deploy(t, onlyLikectl)
	traffic.Stop()

	want := record.Edges()
	requireExport(t, likectl.Run(t, "export", "-c", file, "--format", "jsonl"), want)
	likectl.Run(t, "reconcile", "--dry-run", "-c", file)

	follow("Go back", "")
	maps.DeleteFunc(want, func(e fleet.Edge, _ bool) bool { return e.Item == gone })
	requireExport(t, loadExport(t, db, likectl.Dir), want)
}
