package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
)

// withService opens a data folder with the settings votes.
func withService(t *testing.T, data string, do func(*service.Service)) {
	t.Helper()
	cfg, err := config.Load(write(t, "likectl.yaml", votes), map[string]any{"data": data})
	require.NoError(t, err)
	require.NoError(t, service.Target{Config: cfg}.With(t.Context(), service.Options{}, func(s *service.Service) error {
		do(s)
		return nil
	}))
}

// storedLikes returns the likes of a data folder as "user counter item", by counter and then by name.
func storedLikes(t *testing.T, data string) (all []string) {
	t.Helper()
	withService(t, data, func(s *service.Service) {
		page, err := s.WalkEdges(t.Context(), likes.Edge{}, store.MaxWalk)
		require.NoError(t, err)
		counters := map[string]likes.Counter{}
		for _, m := range page.Members {
			e := m.Edge
			texts, err := s.IDs.Texts(t.Context(), []int64{int64(e.User), int64(e.Item.ID)})
			require.NoError(t, err)
			line := fmt.Sprint(texts[int64(e.User)], " ", s.Types.Counters.Name(e.Counter), " ", texts[int64(e.Item.ID)])
			all = append(all, line)
			counters[line] = e.Counter
		}
		slices.SortFunc(all, func(a, b string) int { return cmp.Or(cmp.Compare(counters[a], counters[b]), cmp.Compare(a, b)) })
	})
	return all
}

// click stores a user's own like or unlike with the time at which it was made.
func click(t *testing.T, s *service.Service, ago time.Duration, op likes.Op, user, item string) {
	t.Helper()
	keys, err := s.IDs.Keys(t.Context(), []ids.Name{{Kind: ids.Users, Text: user}, {Kind: ids.Items, Text: item}}, ids.Create)
	require.NoError(t, err)
	e := likes.Edge{Counter: likes.Likes, User: likes.UserID(keys[0]), Item: likes.Item{Type: 1, ID: likes.ItemID(keys[1])}}
	const instance = 7
	require.NoError(t, s.Apply(t.Context(), []likes.Mutation{{Op: op, Edge: e, Fixed: likes.ClockAt(time.Now().Add(-ago), instance)}})[0].Err)
}

func clickAt(t *testing.T, data string, ago time.Duration, op likes.Op, user string) {
	t.Helper()
	withService(t, data, func(s *service.Service) { click(t, s, ago, op, user, "x") })
}

// compared runs a comparison with a file that was written ten minutes ago.
func compared(t *testing.T, data, text string, want int, flags ...string) (r comparisonReport, message string) {
	t.Helper()
	path := write(t, "input", text)
	require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-10*time.Minute)))
	out, _, code, err := executeImport(t.Context(), nil, slices.Concat(flags, []string{path, "--data", data, "--output", "json"})...)
	require.Equal(t, want, code, "%v", err)
	if out != "" {
		require.NoError(t, json.Unmarshal([]byte(out), &r))
	}
	return r, fmt.Sprint(err)
}

func plainFlags(t *testing.T, more ...string) []string {
	return append([]string{"-c", write(t, "likectl.yaml", votes), "--item-type", "post"}, more...)
}

func users(d difference) (names []string) {
	for _, e := range d.Examples {
		names = append(names, e.User)
	}
	slices.Sort(names)
	return names
}

func TestARepairUndoesNoLaterClick(t *testing.T) {
	data := t.TempDir()
	imported(t, data, "user_id,item_id,counter,liked_at\nboth,x,likes,2025-01-01\nimported,x,likes,\nleftLater,x,likes,2025-01-01\nsaver,x,saves,\n", plainFlags(t)...)
	clickAt(t, data, time.Hour, likes.Set, "lostUnlike")
	clickAt(t, data, time.Hour, likes.Clear, "lostLike")
	clickAt(t, data, time.Minute, likes.Set, "cameLater")
	clickAt(t, data, time.Minute, likes.Clear, "leftLater")
	const table = "user_id,item_id,liked_at\nboth,x,2025-01-01\nleftLater,x,2025-01-01\nlostLike,x,2025-01-01\nunknown,new,2025-01-02\n"
	before := storedLikes(t, data)

	for flags, code := range map[string]int{"--compare": cli.Failure, "--compare --repair --as-of 10m --max-unlikes 2 --dry-run": cli.OK} {
		r, _ := compared(t, data, table, code, plainFlags(t, strings.Fields(flags)...)...)
		require.Equal(t, []string{"lostLike", "unknown"}, users(r.OnlySource))
		require.Equal(t, []string{"imported", "lostUnlike"}, users(r.OnlyLikectl))
		require.Equal(t, []int64{1, 2}, []int64{r.Equal, r.Newer})
		require.Equal(t, before, storedLikes(t, data))
	}
	withService(t, data, func(s *service.Service) {
		keys, err := s.IDs.Keys(t.Context(), []ids.Name{{Kind: ids.Users, Text: "unknown"}}, ids.Fresh)
		require.NoError(t, err)
		require.Zero(t, keys[0], "a comparison stores no text id")
	})

	// The file's own time is only an estimate, so no click is undone by it.
	_, message := compared(t, data, table, cli.Failure, plainFlags(t, "--repair")...)
	require.Regexp(t, "leaves out 2 differences.*--as-of", message)
	require.Equal(t, []string{"both likes x", "cameLater likes x", "lostUnlike likes x", "unknown likes new", "saver saves x"}, storedLikes(t, data))

	compared(t, data, table, cli.OK, plainFlags(t, "--repair", "--as-of", "10m", "--max-unlikes", "2")...)
	require.Equal(t, []string{"both likes x", "cameLater likes x", "lostLike likes x", "unknown likes new", "saver saves x"}, storedLikes(t, data))
	r, _ := compared(t, data, table, cli.OK, plainFlags(t, "--compare")...)
	require.True(t, r.Agree)

	// Clicks from after the export still win if they arrive after the repair, as from a spool.
	clickAt(t, data, 9*time.Minute, likes.Set, "lostUnlike")
	clickAt(t, data, 9*time.Minute, likes.Clear, "lostLike")
	require.Equal(t, []string{"both likes x", "cameLater likes x", "lostUnlike likes x", "unknown likes new", "saver saves x"}, storedLikes(t, data))
}

// Each of these clicks follows one whose second write has failed, and so changes nothing in the store.
func TestARepairKeepsALaterClickThatChangedNothing(t *testing.T) {
	for tier := 1; tier <= 4; tier++ {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			file, data := write(t, "likectl.yaml", fmt.Sprintf("%stier: %d\nredis: {timeout: 5s}\nkafka: {timeout: 30s}\n", votes, tier)), t.TempDir()
			admin, call := serve(t, file, data)
			flags := []string{"--admin", admin, "--item-type", "post", "--repair", "--as-of", "10m"}
			compared(t, data, "user_id,item_id,liked_at\neva,x,2025-01-01\n", cli.OK, flags...)

			require.Contains(t, call("POST", "/v1/like", react("eva", "likes")), `"status"`)
			require.Contains(t, call("DELETE", "/v1/like", `{"item_type":"post","item_id":"unseen","user_id":"stranger"}`), `"status"`)
			r, _ := compared(t, data, "user_id,item_id,liked_at\nstranger,unseen,2025-01-01\n", cli.OK, flags...)
			require.Equal(t, []any{true, int64(2)}, []any{r.Agree, r.Newer})
		})
	}
}

// lateClick is a service that gets one more like in the first barrier after its scan.
type lateClick struct {
	*service.Service
	barriers int
	click    func()
}

func (s *lateClick) Barrier(ctx context.Context) error {
	const beforeTheScan = 2
	if s.barriers++; s.barriers > beforeTheScan {
		s.click()
	}
	return s.Service.Barrier(ctx)
}

func TestAClickOnItsWayToTheServiceIsAwaited(t *testing.T) {
	data := t.TempDir()
	imported(t, data, "user_id,item_id\neva,x\n", plainFlags(t)...)
	withService(t, data, func(s *service.Service) {
		settled := time.Now().Add(300 * time.Millisecond)
		late := &lateClick{Service: s, click: func() {
			require.True(t, time.Now().After(settled))
			click(t, s, 0, likes.Set, "ian", "y")
		}}
		c := readComparison(t, s, late, "user_id,item_id\neva,x\nian,y\n", importer.Snapshot{Complete: time.Now(), Settled: settled})

		found, err := c.Compare(t.Context(), func(d importer.Difference) error { return fmt.Errorf("a difference: %+v", d) })
		require.NoError(t, err)
		require.Equal(t, importer.Outcome{Equal: 2}, found)
	})
}

// readComparison returns a comparison that has read a table, and that sees the service through target.
func readComparison(t *testing.T, s *service.Service, target importer.ComparedStore, table string, snapshot importer.Snapshot) *importer.Comparison {
	t.Helper()
	reader, err := importer.OpenReader(strings.NewReader(table), importer.ReaderConfig{Types: s.Types, Text: s.IDs.Text, ItemType: "post", Compared: true})
	require.NoError(t, err)
	c, err := importer.NewComparison(reader, target, s.IDs.Resolver, snapshot, importer.DefaultConfig())
	require.NoError(t, err)
	t.Cleanup(c.Close)

	_, err = c.Read(t.Context())
	require.NoError(t, err)
	return c
}

func TestARepairMendsAWrongMapping(t *testing.T) {
	const table = "user_id,item_id,action,liked_at\neva,x,0,2025-01-01\nian,x,0,\njo,x,1,2025-01-03\n"
	data := t.TempDir()
	imported(t, data, table, plainFlags(t, "--map", "action:1=like,0=unlike")...)
	right := plainFlags(t, "--map", "action:0=like,1=unlike")
	_, notes := imported(t, data, table, right...)
	require.Regexp(t, "for 2 likes, an earlier import.*--repair", notes)

	compared(t, data, table, cli.OK, append(right, "--repair")...)
	require.Equal(t, []string{"eva likes x", "ian likes x"}, storedLikes(t, data))
	withService(t, data, func(s *service.Service) {
		page, err := s.WalkEdges(t.Context(), likes.Edge{}, store.MaxWalk)
		require.NoError(t, err)
		times := []time.Time{page.Members[0].LikedAt, page.Members[1].LikedAt}
		require.ElementsMatch(t, []time.Time{likes.Undated(), time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)}, times)
	})
}

func TestARepairFollowsVotesThatChangedInPlace(t *testing.T) {
	const rows = "user_id,item_id,vote,liked_at\neva,x,%d,2025-01-01\nian,x,%d,2025-01-02\n"
	data := t.TempDir()
	imported(t, data, fmt.Sprintf(rows, 1, -1), voteFlags(t)...)
	r, _ := imported(t, data, fmt.Sprintf(rows, -1, 1), voteFlags(t)...)
	require.EqualValues(t, 1, r.Contested)

	compared(t, data, fmt.Sprintf(rows, -1, 1), cli.OK, voteFlags(t, "--repair")...)
	require.Equal(t, []string{"ian upvote x", "eva downvote x"}, storedLikes(t, data))
	compared(t, data, "user_id,item_id,vote,liked_at\nian,x,1,2025-01-02\n", cli.OK, voteFlags(t, "--repair")...)
	require.Equal(t, []string{"ian upvote x"}, storedLikes(t, data), "the table has lost its only downvote")
	compared(t, data, fmt.Sprintf(rows, 1, 1), cli.OK, voteFlags(t, "--repair")...)
	require.Equal(t, []string{"eva upvote x", "ian upvote x"}, storedLikes(t, data))

	// The last of a user's votes counts. Ian's has another time than the stored one.
	found, _ := compared(t, data, fmt.Sprintf(rows, -1, -1)+"eva,x,1,2025-01-01\nian,x,1,2025-01-03\n", cli.Failure, voteFlags(t, "--compare")...)
	require.EqualValues(t, 1, found.differences())
	require.Equal(t, []string{"ian"}, users(found.OtherTime))
}

func TestAComparisonFollowsMergesAndErasures(t *testing.T) {
	const table = "user_id,item_id,action,liked_at\neva,old,like,2025-01-01\nian,x,like,2025-01-01\nian,old,unlike,2025-01-02\ntwin,y,like,\ngone,y,like,\njo,z,like,\n"
	data := t.TempDir()
	imported(t, data, table, plainFlags(t)...)
	withService(t, data, func(s *service.Service) { mergeItems(t, s, "old", "x") })
	eraseUser(t, data, "gone", "")
	eraseUser(t, data, "twin", "jo")

	r, _ := compared(t, data, table, cli.OK, plainFlags(t, "--compare")...)
	require.Equal(t, []int64{4, 1, 0}, []int64{r.Equal, r.Erased, r.Newer})
}

func TestMergedItemsWithOneIDKeepTheirOwnRows(t *testing.T) {
	const table = "user_id,item_type,item_id,action,liked_at\neva,post,7,like,2025-01-01\neva,reel,7,unlike,2025-01-02\nian,post,x,like,2025-01-01\n"
	data := t.TempDir()
	imported(t, data, table, plainFlags(t)...)
	withService(t, data, func(s *service.Service) {
		into, err := s.Item(t.Context(), ids.Fresh, "post:x")
		require.NoError(t, err)
		for _, name := range []string{"post:7", "reel:7"} {
			from, err := s.Item(t.Context(), ids.Fresh, name)
			require.NoError(t, err)
			_, err = s.MergeItems(t.Context(), itemmerge.Request{From: from, Into: into})
			require.NoError(t, err)
		}
	})

	r, _ := compared(t, data, table, cli.OK, plainFlags(t, "--compare")...)
	require.EqualValues(t, 2, r.Equal)
}

func eraseUser(t *testing.T, data, user, into string) {
	cfg, err := config.Load(write(t, "likectl.yaml", votes), map[string]any{"data": data})
	require.NoError(t, err)
	assembly, err := service.Assemble(t.Context(), cfg, service.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, assembly.Close(t.Context())) }()

	keys, err := assembly.Codec.Keys(t.Context(), []ids.Name{{Text: user}, {Text: cmp.Or(into, "nobody")}}, ids.Fresh)
	require.NoError(t, err)
	require.NoError(t, assembly.Tier.Users.BeginErase(t.Context(), []likes.UserID{likes.UserID(keys[0])}, likes.UserID(keys[1])))
	_, err = assembly.Tier.Users.StepErase(t.Context(), likes.UserID(keys[0]), store.MaxErase)
	require.NoError(t, err)
}

func numbered(from, to int) string {
	var b strings.Builder
	b.WriteString("user_id,item_id\n")
	for n := from; n < to; n++ {
		fmt.Fprintf(&b, "u%d,p%d\n", n%1009, n%997)
	}
	return b.String()
}

func TestARepairRefusesASourceThatSeemsIncomplete(t *testing.T) {
	data := t.TempDir()
	imported(t, data, numbered(0, 300), plainFlags(t)...)
	for want, c := range map[string]struct{ text, flags string }{
		"has no good rows":       {"user_id,item_id\n", ""},
		"add --max-unlikes 290":  {numbered(0, 10), ""},
		"has 1 bad line":         {numbered(0, 299) + ",\"\"\nu1,\n", "--on-error skip"},
		"it is a starting total": {"item_id,counter,count\nx,views,3\n", ""},
		"is in the future":       {numbered(0, 300), "--as-of 2090-01-01"},
	} {
		_, message := compared(t, data, c.text, cli.Usage, plainFlags(t, append(strings.Fields(c.flags), "--repair")...)...)
		require.Contains(t, message, want)
		require.Len(t, storedLikes(t, data), 300)
	}
	compared(t, data, numbered(0, 10), cli.OK, plainFlags(t, "--repair", "--max-unlikes", "290")...)
	require.Len(t, storedLikes(t, data), 10)
}

// The source has more rows than are sorted in memory, and the differences fill several batches.
func TestALargeSourceIsComparedThroughAServer(t *testing.T) {
	data := t.TempDir()
	imported(t, data, numbered(0, 6000), plainFlags(t)...)
	admin, _ := serve(t, write(t, "likectl.yaml", votes), data)
	rows := strings.TrimPrefix(numbered(1500, 8500), "user_id,item_id\n")
	table := "user_id,item_id\n" + strings.Repeat(rows, 20) + "stranger,elsewhere\n"

	r, _ := compared(t, data, table, cli.OK, "--admin", admin, "--item-type", "post", "--repair", "--max-unlikes", "1500")
	require.Equal(t, []int64{4500, 2501, 1500}, []int64{r.Equal, r.OnlySource.Count, r.OnlyLikectl.Count})
	require.Len(t, r.OnlySource.Examples, 10)
	r, _ = compared(t, data, "user_id,item_id\n"+rows+"stranger,elsewhere\n", cli.OK, "--admin", admin, "--item-type", "post", "--compare")
	require.EqualValues(t, 7001, r.Equal)
}

func TestAReplicaIsAsOldAsItsLastCommit(t *testing.T) {
	pair := containers.StartPostgresPair(t)
	snapshot := func(dsn string) importer.Snapshot {
		start := time.Now()
		in, err := openQuery(t.Context(), dsn, "select 1")
		require.NoError(t, err)
		defer func() { require.NoError(t, in.close()) }()
		return snapshotOf(in, start, time.Time{}, 0)
	}

	require.NoError(t, fleet.SQL(t, pair.Primary.DSN("postgres"), "create table likes ()"))
	fleet.Await(t, time.Minute, func() error { return fleet.SQL(t, pair.Standby.DSN("postgres"), "table likes") })
	committed := time.Now()
	require.True(t, snapshot(pair.Primary.DSN("postgres")).Complete.After(committed))
	require.True(t, snapshot(pair.Standby.DSN("postgres")).Complete.Before(committed))
}
