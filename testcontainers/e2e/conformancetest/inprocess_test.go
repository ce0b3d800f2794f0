package conformancetest

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likepgx"
	"likectl/pkg/likectl/likesqlite"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

var post = likectl.Item{Type: "post", ID: "7"}

func fetch(r *require.Assertions, method, url, token, body string) (int, string) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	r.NoError(err)
	request.Close = true
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := http.DefaultClient.Do(request)
	r.NoError(err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	r.NoError(err)
	return response.StatusCode, string(text)
}

func TestLinks(t *testing.T) {
	const others = "redis|kafka|franz|gocql|cassandra|viper|cobra|prometheus|likectl/migrate|likectl/cmd|"
	for path, unused := range map[string]string{"": "pgx|sqlite|httpapi", "/likepgx": "sqlite", "/likesqlite": "pgx"} {
		deps, err := exec.Command("go", "list", "-deps", "likectl/pkg/likectl"+path).Output()
		require.NoError(t, err)
		require.NotRegexp(t, others+unused, string(deps), path)
	}
}

func TestTheHandlerTakesTheUserOnlyFromItsToken(t *testing.T) {
	r, url := require.New(t), mount(t, open(t, likesqlite.Folder(t.TempDir()), inprocess.Options{IntegerIDs: true}))
	const like = `{"item_type":"post","item_id":"7"}`
	status, _ := fetch(r, http.MethodGet, url+"/token", "", "")
	r.Equal(http.StatusUnauthorized, status)
	status, _ = fetch(r, http.MethodPost, url+"/v1/like?user=42", "", like)
	r.Equal(http.StatusUnauthorized, status)
	_, token := fetch(r, http.MethodGet, url+"/token?user=42", "", "")
	fetch(r, http.MethodPost, url+"/v1/like", token, like)
	_, body := fetch(r, http.MethodGet, url+"/v1/likers?item_type=post&item_id=7", token, "")
	r.Contains(body, `"user_id":"42"`)
	_, body = fetch(r, http.MethodGet, url+"/like-button.js", "", "")
	r.Contains(body, "tokenUrl")
}

func TestOpenRefusesOptionsThatContradictTheDatabase(t *testing.T) {
	ctx, db := t.Context(), likesqlite.Folder(t.TempDir())
	s := open(t, db, options)
	require.NoError(t, errOf(s.React(ctx, "ann", post, "upvote")))
	require.NoError(t, s.Close(ctx))
	require.ErrorIs(t, errOf(s.Like(ctx, "ann", post)), likectl.ErrUnavailable)
	for _, o := range []inprocess.Options{
		{IntegerIDs: true},
		{Counters: map[string]inprocess.Counter{"claps": {ID: 10}}},
		{Counters: map[string]inprocess.Counter{"claps": {}}},
		{ItemTypes: map[string]int{"song": 1}},
		{ItemTypes: map[string]int{"post": 1<<16 + 1}},
		{PrivateLikers: []string{"save"}},
	} {
		o.Changes, o.Top = true, true
		if o.Counters == nil {
			o.Counters = options.Counters
		}
		require.ErrorIs(t, errOf(inprocess.Open(ctx, db, o)), likectl.ErrInvalid, "%+v", o)
	}
	again := suite{Assertions: require.New(t), c: open(t, db, options).Client, item: post}
	again.count(again.c.React(ctx, "ann", post, "downvote"))
	again.EqualValues(-1, again.seenBy(ctx, "").Counts["vote"])
	again.ErrorIs(errOf(users(again.c.Likers(ctx, "bob", post, likectl.ListOptions{Counter: "downvote"}))), likectl.ErrHidden)
}

func TestAScoreReplacesARecordedGroup(t *testing.T) {
	ctx, db := t.Context(), likesqlite.Folder(t.TempDir())
	require.NoError(t, open(t, db, options).Close(ctx))
	scored := map[string]inprocess.Counter{"upvote": {ID: 10, Score: "loved", Weight: 1}, "downvote": {ID: 11, Score: "loved", Weight: 2}}
	s := suite{Assertions: require.New(t), c: open(t, db, inprocess.Options{Counters: scored, Changes: true, Top: true}).Client, item: post}
	s.count(s.c.React(ctx, "ann", post, "upvote"))
	s.count(s.c.React(ctx, "ann", post, "downvote"))
	s.EqualValues(3, s.seenBy(ctx, "").Counts["loved"])
}

func TestTheBinaryTakesOverAndMigrates(t *testing.T) {
	ctx, pool, data := t.Context(), migratedPool(t), t.TempDir()
	db := likepgx.Pool(pool, "likectl", secret)
	app := open(t, db, options)
	require.NoError(t, errOf(app.Like(ctx, "ann", post)))
	require.ErrorContains(t, errOf(inprocess.Open(ctx, likepgx.Pool(pool, "likectl", make([]byte, 32)), options)), "another secret")
	require.ErrorContains(t, errOf(inprocess.Open(ctx, likepgx.Pool(pool, "other", secret), options)), "likepgx.Migrate")

	c, server := serve(t, data, "embedded: true",
		fmt.Sprintf("postgres: {dsn: %q, schema: likectl}\nredis: {addrs: [%q]}", pool.Config().ConnString(), containers.SharedRedis(t).Addr()))
	s := suite{Assertions: require.New(t), c: c, item: post}
	s.Equal(2, s.count(c.Like(ctx, "bob", post)))
	s.Equal(2, s.count(app.Like(ctx, "bob", post)))
	s.NoError(c.SetItem(ctx, post, likectl.ItemSettings{Owner: "cy", Visibility: "private"}))
	s.Eventually(func() bool {
		page, err := app.Reactions(ctx, "bob", []likectl.Item{post})
		return err == nil && page[0].Err != nil
	}, time.Minute, 20*time.Millisecond, "the program sees what the server has changed")

	bin, args := tiertest.Build(t), []string{"migrate", "run", "--to", "2", "--admin", server.AdminURL, "--data", data, "--execute"}
	out, err := exec.Command(bin, args...).CombinedOutput()
	s.Error(err)
	s.Contains(string(out), "runs inside another program")
	s.NoError(app.Close(ctx))
	tiertest.Likectl(t, bin, nil, args...)
	_, metrics := fetch(s.Assertions, http.MethodGet, server.AdminURL+"/metrics", "", "")
	s.Contains(metrics, "likectl_tier 2")
	s.Equal(3, s.count(c.Like(ctx, "cy", post)))
	s.ErrorContains(errOf(inprocess.Open(ctx, db, options)), "likectl.New")
}

func TestAProgramThatMissedAMigrationStops(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), migratedPool(t)
	app := open(t, likepgx.Pool(pool, "likectl", secret), inprocess.Options{})
	r := migrate.Record{Step: migrate.Finished, Route: []migrate.Side{{Tier: 1}, {Tier: 2}}}
	require.NoError(t, errOf(pool.Exec(ctx, "insert into likectl.likectl_migration (version, record, writers) values (1, $1, $2)", r, r.Fence())))
	require.ErrorIs(t, errOf(app.Like(ctx, "ann", post)), likectl.ErrUnavailable)
	require.Eventually(t, func() bool { return errOf(app.Reactions(ctx, "", []likectl.Item{post})) != nil }, time.Minute, 100*time.Millisecond)

	r.Step = migrate.RolledBack
	require.NoError(t, errOf(pool.Exec(ctx, "update likectl.likectl_migration set record = $1, writers = $2", r, r.Fence())))
	require.NoError(t, errOf(open(t, likepgx.Pool(pool, "likectl", secret), inprocess.Options{}).Like(ctx, "ann", post)))
}

func TestOptionsInheritTheRecordedRules(t *testing.T) {
	ctx, data := t.Context(), t.TempDir()
	db := likesqlite.Folder(data)
	s := open(t, db, inprocess.Options{RefuseOwn: []string{"likes"}, PrivateLikers: []string{"likes"}})
	require.NoError(t, s.SetItem(ctx, post, likectl.ItemSettings{Owner: "ann"}))
	require.ErrorContains(t, errOf(s.Like(ctx, "ann", post)), "own items")
	require.NoError(t, s.Close(ctx))

	s = open(t, db, inprocess.Options{})
	require.ErrorContains(t, errOf(s.Like(ctx, "ann", post)), "own items")
	r, url := require.New(t), mount(t, s)
	_, token := fetch(r, http.MethodGet, url+"/token?user=bob", "", "")
	_, likers := fetch(r, http.MethodGet, url+"/v1/likers?item_type=post&item_id=7", token, "")
	r.Contains(likers, `"hidden":true`)
	require.NoError(t, s.Close(ctx))

	s = open(t, db, inprocess.Options{RefuseOwn: []string{}, PublicLikers: []string{"likes"}})
	require.NoError(t, errOf(s.Like(ctx, "ann", post)))
	require.NoError(t, s.Close(ctx))

	// A program cannot apply a server's checks against fake likes.
	env := []string{"LIKECTL_ABUSE_VELOCITY_ITEM=[{limit: 1, window: 1h}]"}
	require.NoError(t, tiertest.StartServer(t, tiertest.Build(t), env, "--data", data).Stop())
	require.ErrorContains(t, errOf(inprocess.Open(ctx, db, inprocess.Options{})), "abuse.velocity.item")
}

func TestAProgramInheritsCountersAndProxies(t *testing.T) {
	ctx, data := t.Context(), t.TempDir()
	db := likesqlite.Folder(data)
	require.NoError(t, open(t, db, options).Close(ctx))
	env := []string{"LIKECTL_LIMITS_TRUSTED_PROXIES=192.0.2.1"}
	require.NoError(t, tiertest.StartServer(t, tiertest.Build(t), env, "--data", data).Stop())

	s := suite{Assertions: require.New(t), c: open(t, db, inprocess.Options{}).Client, item: post}
	s.count(s.c.React(ctx, "ann", post, "upvote"))
	s.count(s.c.React(ctx, "ann", post, "downvote"))
	s.EqualValues(-1, s.seenBy(ctx, "").Counts["vote"])
}

func TestAProgramRefusesAGroupInWhichUsersHaveSeveralVotes(t *testing.T) {
	ctx, data := t.Context(), t.TempDir()
	db := likesqlite.Folder(data)
	apart := open(t, db, inprocess.Options{Counters: map[string]inprocess.Counter{"up": {ID: 10}, "down": {ID: 11}}})
	require.NoError(t, errOf(apart.React(ctx, "ann", post, "up")))
	require.NoError(t, errOf(apart.React(ctx, "ann", post, "down")))
	require.NoError(t, apart.Close(ctx))

	grouped := inprocess.Options{Counters: map[string]inprocess.Counter{"up": {ID: 10, Group: "vote"}, "down": {ID: 11, Group: "vote"}}}
	require.ErrorContains(t, errOf(inprocess.Open(ctx, db, grouped)), "`likectl serve` once with these counters, and run `likectl reconcile --all`")

	bin := tiertest.Build(t)
	env := []string{"LIKECTL_COUNTERS={up: {id: 10, kind: set, group: vote}, down: {id: 11, kind: set, group: vote}}"}
	require.NoError(t, tiertest.StartServer(t, bin, env, "--data", data).Stop())
	tiertest.Likectl(t, bin, nil, "reconcile", "--all", "--data", data)

	s := suite{Assertions: require.New(t), c: open(t, db, grouped).Client, item: post}
	s.Equal(map[string]bool{"down": true}, s.seenBy(ctx, "ann").Mine)
}
