package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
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

// deploy changes one instance after the other, with clicks in between.
func (a *application) deploy(t *testing.T, v version) {
	for i := range a.versions {
		a.versions[i].Store(v)
		enough := a.clicks.Load() + 200
		require.Eventually(t, func() bool { return a.clicks.Load() > enough }, time.Minute, 10*time.Millisecond)
	}
}

// cutoverCommands returns the arguments of the commands in docs/cutover.md, step by step.
func cutoverCommands(t *testing.T, variables *strings.Replacer) (steps [][][]string) {
	page, err := os.ReadFile("../../docs/cutover.md")
	require.NoError(t, err)
	query := regexp.MustCompile(`QUERY='(.*)'`).FindSubmatch(page)[1]
	for _, section := range strings.Split(string(page), "\n## ")[1:] {
		var commands [][]string
		for _, command := range regexp.MustCompile(`(?m)^likectl (.*)`).FindAllStringSubmatch(section, -1) {
			args := strings.Fields(command[1])
			for i := range args {
				args[i] = strings.ReplaceAll(variables.Replace(args[i]), `"$QUERY"`, string(query))
			}
			commands = append(commands, args)
		}
		steps = append(steps, commands)
	}
	return steps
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
	pg := containers.StartPostgres(t)
	old := pg.Database(t)
	require.NoError(t, fleet.SQL(t, old, `
		create table likes (user_id text, post_id text, created_at timestamp(0) default now(), primary key (user_id, post_id));
		insert into likes select 'early-' || n, 'post-' || n % 7, '2021-01-01' from generate_series(1, 500) n`))
	record := new(fleet.Record)
	for n := 1; n <= 500; n++ {
		record.Acknowledge(fleet.Edge{User: fmt.Sprint("early-", n), Item: fmt.Sprint("post-", n%7)}, true)
	}

	file, data := fleet.TempFile(t, "likectl.yaml", backendsOf(t, tier, pg)), t.TempDir()
	likectl := fleet.Program{Bin: "likectl"}.With("LIKECTL_DATA=" + data)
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

	steps := cutoverCommands(t, strings.NewReplacer("likectl.yaml", file, `"$OLD_DATABASE"`, old))
	follow := func(step int) (last string) {
		for _, args := range steps[step-1] {
			last = likectl.Run(t, args...)
		}
		return last
	}
	app.deploy(t, onlyTable)
	app.deploy(t, tableFirst)
	follow(2)
	require.Regexp(t, `has added [1-9]\d* likes and removed [1-9]`, follow(3))
	app.deploy(t, bothOrNeither)
	require.Contains(t, follow(4), "likectl agrees with the source")
	app.deploy(t, onlyLikectl)
	traffic.Stop()

	requireExport(t, likectl.Run(t, "export", "-c", file, "--format", "jsonl"), record.Edges())
	likectl.Run(t, "reconcile", "--dry-run", "-c", file)
}
