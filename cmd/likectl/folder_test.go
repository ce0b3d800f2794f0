package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store/kafka/substitute"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/logtest"
	"likectl/testcontainers/support/longtest"
)

// folderMove is a migration of a data folder that is in a state.
type folderMove struct {
	from, to int
	state    string
}

func everyFolderMove() (all []folderMove) {
	for _, tiers := range [][2]int{{1, 2}, {2, 3}, {3, 4}, {4, 5}, {5, 4}, {4, 3}, {3, 2}, {2, 1}} {
		for _, state := range []string{"running", "stopped", "killed", "unapplied"} {
			all = append(all, folderMove{tiers[0], tiers[1], state})
		}
	}
	return all
}

// The commands get no configuration: the folder has the tier, the kinds of ids and the rules.
func TestAFolderMigratesWhole(t *testing.T) {
	some := []folderMove{
		{1, 2, "killed"},
		{2, 3, "running"},
		{3, 4, "unapplied"},
		{4, 5, "stopped"},
		{5, 4, "unapplied"},
		{4, 3, "killed"},
		{3, 2, "unapplied"},
		{2, 1, "unapplied"},
	}
	for _, move := range longtest.Pick(some, everyFolderMove()) {
		t.Run(fmt.Sprintf("%d to %d %s", move.from, move.to, move.state), func(t *testing.T) {
			t.Parallel()
			s := newService(t, move.from)
			s.fillFolder(move.state)
			report := s.bare("migrate", "--to", fmt.Sprint(move.to), "--execute")
			require.Contains(t, report, fmt.Sprintf("tier %d -> %d: finished", move.from, move.to))
			require.NotContains(t, report, "is not running")
			if move.from+move.to == 3+4 {
				require.Contains(t, report, fmt.Sprintf("Verified %d edges", fans+2), "a vote also writes its opposite's edge")
			}
			s.requireWholeAt(move.to)
		})
	}
}

func TestAFolderThatLeftTier3ByARestartMigratesWhole(t *testing.T) {
	t.Parallel()
	s := newService(t, 3)
	s.fillFolder("unapplied")
	s.requireWholeAt(1)
	s.start()
	s.bare("migrate", "--to", "4", "--execute")
	s.requireWholeAt(4)
}

func TestAStartAtTier1AppliesTheSpool(t *testing.T) {
	t.Parallel()
	s := newService(t, 2)
	s.fillFolder("unapplied")
	s.requireWholeAt(1)
}

func TestAPlainStartTakesTheFoldersRules(t *testing.T) {
	t.Parallel()
	s := newService(t, 5)
	s.fillFolder("unapplied")
	s.startWithoutFile()
	s.requireWhole()
	s.awaitLog(s.log, "from the data folder: tier, kinds of ids")
}

func TestVariablesStateRulesAsAFileDoes(t *testing.T) {
	s := startWith(t, private+"items: {registered: true}")
	s.startWithoutFile("LIKECTL_ITEMS_REGISTERED=false", "LIKECTL_LIKERS_SERVICE=likes")
	s.answers("200 OK", "POST", "/v1/like", firstLike)
	s.answers(`"hidden":true`, "GET", firstFans, "")

	s.startWithoutFile("LIKECTL_LIKERS_EVERYONE=likes")
	require.NotContains(t, s.request(t, "GET", firstFans, ""), `"hidden":true`)
}

func (s *service) startWithoutFile(env ...string) {
	cmd := s.bareCommand("serve", "--listen", s.api, "--admin-listen", s.admin)
	cmd.Env = append(cmd.Env, env...)
	s.startBare(cmd)
}

func (s *service) startBare(serve *exec.Cmd) {
	s.stop(os.Interrupt)
	s.server = serve
	s.log = new(logtest.Buffer)
	s.server.Stderr = io.MultiWriter(s.t.Output(), s.log)
	require.NoError(s.t, s.server.Start())
	s.until(`"mode":1,`, "GET", "/readyz", "")
}

func TestAServiceWithoutAFileLeavesSQLite(t *testing.T) {
	t.Parallel()
	dsn := containers.SharedPostgres(t).Database(t)
	s := newService(t, 1)
	s.writeFile("likes.csv", "user_id,item_type,item_id\n1,post,5\n")
	s.bare("import", "likes.csv", "--create")
	target, err := exec.CommandContext(t.Context(), "likectl", "config", "init", "--set", "postgres.dsn="+dsn).Output()
	require.NoError(t, err)
	s.writeFile("walk.yaml", string(target))
	s.run("schema", "up")
	s.bare("migrate", "--target", "walk.yaml", "--execute")
	refusal, err := s.bareCommand("serve", "--tier", "1").CombinedOutput()
	require.EqualError(t, err, "exit status 2")
	require.Contains(t, string(refusal), "leave out --tier:\n  likectl serve --data data")
	s.start()
	s.awaitLikes("5", 1)
}

// bareCommand has no configuration file. Small logs keep the test fast.
func (s *service) bareCommand(args ...string) *exec.Cmd {
	likectl := s.program("LIKECTL_REDIS_TIMEOUT=5s", "LIKECTL_KAFKA_TIMEOUT=30s")
	cmd := likectl.Command(s.t.Context(), append(args, "--data", s.data)...)
	if s.tier < 4 {
		cmd.Env = append(cmd.Env, "LIKECTL_KAFKA_PARTITIONS=2", "LIKECTL_KAFKA_STRIPES=2")
	}
	return cmd
}

func (s *service) bare(args ...string) string {
	s.t.Helper()
	out, err := s.bareCommand(args...).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	return string(out)
}

// fans is how many users like the item /liked.
const fans = 20

// fillFolder stores a private item, a hidden vote and the likes of the fans.
func (s *service) fillFolder(state string) {
	s.start()
	s.until("200 OK", "PUT", "/v1/items", `{"item_type":"post","item_id":"/private","owner_id":"owner","visibility":"private"}`)
	s.until(`{"status":"`, "POST", "/v1/like", bodyOf(edge{"fan0", "/liked", "down"}))
	spools := state == "unapplied" && s.tier < 3
	if state == "unapplied" && !spools {
		s.stop(os.Interrupt)
		s.start("--roles", "api")
	}
	regions := s.regions()
	for fan := 1; fan < fans; fan++ {
		s.in(regions[fan%len(regions)], func() { s.like(fmt.Sprint("fan", fan), "/liked") })
	}
	if spools {
		s.spoolLike("fan0", "/liked")
		return
	}
	s.like("fan0", "/liked")
	switch state {
	case "stopped":
		s.stop(os.Interrupt)
	case "killed", "unapplied":
		s.stop(os.Kill)
	}
}

// spoolLike kills the server, and leaves a like in its spool as an outage would.
func (s *service) spoolLike(user, item string) {
	keyOf := func(flag, id string) int64 {
		key, err := strconv.ParseInt(strings.TrimSpace(s.run("key", flag, id)), 10, 64)
		require.NoError(s.t, err)
		return key
	}
	like := likes.Edge{Counter: likes.Likes, User: likes.UserID(keyOf("--user", user))}
	like.Item = likes.Item{Type: 1, ID: likes.ItemID(keyOf("--item", item))}
	s.stop(os.Kill)
	ctx := s.t.Context()
	limits := spool.Config{MaxEntries: 10, MaxBytes: 1000, Log: slog.New(slog.DiscardHandler)}
	waiting, err := spool.Open(ctx, spool.PathIn(filepath.Join(s.dir, s.data)), limits)
	require.NoError(s.t, err)
	require.NoError(s.t, waiting.Append(ctx, []likes.Mutation{{Op: likes.Set, Edge: like, Fixed: likes.ClockAt(time.Now(), 1)}}))
	require.NoError(s.t, waiting.Close(ctx))
}

// requireWholeAt serves the folder at a tier, checks it, and stops the server.
func (s *service) requireWholeAt(tier int) {
	s.tier = tier
	s.writeFile("walk.yaml", walkConfig)
	s.start()
	s.requireWhole()
	s.stop(os.Interrupt)
	s.requireNoDeadLetter()
}

func (s *service) requireWhole() {
	s.awaitLikes("/liked", fans)
	s.in(s.admin, func() { s.answers(fmt.Sprintf("\nlikectl_tier %d\n", s.tier), "GET", "/metrics", "") })
	s.until("404 Not Found", "GET", countOf("/private")+"&user_id=fan1", "")
	s.until(`"hidden":true`, "GET", "/v1/likers?item_type=post&item_id=/liked&counter=down&user_id=fan1", "")
	s.until(fmt.Sprintf(`"count":%d`, fans), "GET", "/v1/top?item_type=post", "")
	exported := s.bare("export", "--counter", "likes")
	for fan := range fans {
		user := fmt.Sprintf(`"fan%d"`, fan)
		require.Contains(s.t, exported, user)
		s.until(user, "GET", "/v1/changes?limit=100", "")
	}
}

func (s *service) requireNoDeadLetter() {
	data := filepath.Join(s.dir, s.data)
	home, _ := filepath.Glob(data + "/kafka")
	others, _ := filepath.Glob(data + "/regions/*/kafka")
	for _, log := range slices.Concat(home, others) {
		broker, err := substitute.Start(s.t.Context(), log)
		require.NoError(s.t, err)
		dead := config.Default().Kafka
		dead.Addrs, dead.Topic, dead.Timeout = []string{broker.Addr()}, dead.DeadLetterTopic, time.Minute
		partitions, err := planner.TopicEnds(s.t.Context(), dead.Store())
		broker.Close()
		require.NoError(s.t, err)
		for _, partition := range partitions {
			require.Zero(s.t, partition.End, "dead letters in %s", log)
		}
	}
}
