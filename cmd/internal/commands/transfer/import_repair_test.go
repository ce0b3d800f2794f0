package transfer

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func TestARepairFromAPartOfTheTableRemovesNothing(t *testing.T) {
	var table strings.Builder
	table.WriteString("user_id,item_id,shop\n")
	for n := range 2000 {
		fmt.Fprintf(&table, "u%d,x,%c\n", n, 'a'+n%20)
	}
	data := t.TempDir()
	imported(t, data, table.String(), plainFlags(t)...)
	firstFile, _, _ := strings.Cut(table.String(), "u1899,")

	_, message := compared(t, data, table.String(), cli.Usage, plainFlags(t, "--repair", "--where", "shop=a")...)
	require.Contains(t, message, "add --max-unlikes 1900")
	_, message = compared(t, data, firstFile, cli.Usage, plainFlags(t, "--repair")...)
	require.Contains(t, message, "add --max-unlikes 101")
	compared(t, data, firstFile, cli.Usage, plainFlags(t, "--repair", "--max-unlikes", "100")...)
	require.Len(t, storedLikes(t, data), 2000)

	compared(t, data, firstFile+"u1899,x,t\n", cli.OK, plainFlags(t, "--repair")...)
	require.Len(t, storedLikes(t, data), 1900)
}

func TestARepairFromAnOutdatedTableUndoesNoClick(t *testing.T) {
	const table = "user_id,item_id,liked_at\neva,x,2025-01-01\nian,x,2025-01-02\n"
	for name, c := range map[string]struct {
		op   likes.Op
		user string
	}{"a like": {likes.Set, "jo"}, "an unlike": {likes.Clear, "eva"}} {
		t.Run(name, func(t *testing.T) {
			data := t.TempDir()
			imported(t, data, table, plainFlags(t)...)
			clickAt(t, data, time.Hour, c.op, c.user)
			before := storedLikes(t, data)

			_, message := compared(t, data, table, cli.Usage, plainFlags(t, "--repair", "--as-of", "10m")...)
			require.Regexp(t, "undo 1 click newer than every row.*add --max-unlikes 1,", message)
			compared(t, data, "user_id,item_id\neva,x\nian,x\n", cli.Usage, plainFlags(t, "--repair", "--as-of", "10m", "--default-time", "now")...)
			require.Equal(t, before, storedLikes(t, data))

			compared(t, data, table, cli.OK, plainFlags(t, "--repair", "--as-of", "10m", "--max-unlikes", "1")...)
			require.Equal(t, []string{"eva likes x", "ian likes x"}, storedLikes(t, data))
		})
	}
}

func mergeItems(t *testing.T, s *service.Service, from, into string) {
	t.Helper()
	var r itemmerge.Request
	var err error
	r.From, err = s.Item(t.Context(), ids.Create, "post:"+from)
	require.NoError(t, err)
	r.Into, err = s.Item(t.Context(), ids.Create, "post:"+into)
	require.NoError(t, err)
	_, err = s.MergeItems(t.Context(), r)
	require.NoError(t, err)
}

// mergeUsers moves up to limit likes.
func mergeUsers(t *testing.T, s *service.Service, from, into string, limit int) {
	t.Helper()
	keys, err := s.IDs.Keys(t.Context(), []ids.Name{{Text: from}, {Text: into}}, ids.Create)
	require.NoError(t, err)
	users := s.Assembly.Tier.Users
	require.NoError(t, users.BeginErase(t.Context(), []likes.UserID{likes.UserID(keys[0])}, likes.UserID(keys[1])))
	_, err = users.StepErase(t.Context(), likes.UserID(keys[0]), limit)
	require.NoError(t, err)
}

func TestARepairBringsBackNoLikeThatWasWithdrawnBeforeAMerge(t *testing.T) {
	const export = "user_id,item_id,liked_at\neva,x,2025-01-01\nian,y,2025-01-01\n"
	for name, merge := range map[string]func(*service.Service){
		"of the item": func(s *service.Service) { mergeItems(t, s, "x", "y") },
		"of the item, twice": func(s *service.Service) {
			mergeItems(t, s, "x", "between")
			mergeItems(t, s, "between", "y")
		},
		"of the item and the user": func(s *service.Service) {
			mergeItems(t, s, "x", "y")
			mergeUsers(t, s, "eva", "jo", store.MaxErase)
		},
	} {
		t.Run(name, func(t *testing.T) {
			data := t.TempDir()
			imported(t, data, export, plainFlags(t)...)
			clickAt(t, data, time.Minute, likes.Clear, "eva")
			withService(t, data, merge)

			r, _ := compared(t, data, export, cli.OK, plainFlags(t, "--repair", "--as-of", "10m")...)
			require.Equal(t, []string{"ian likes y"}, storedLikes(t, data))
			require.EqualValues(t, 1, r.Newer)
		})
	}
}

func TestARepairKeepsTheLaterVoteOfMergedItems(t *testing.T) {
	const table = "user_id,item_id,vote,liked_at\neva,x,1,2025-01-01\neva,old,-1,2025-01-02\nian,x,1,2025-01-02\nian,old,-1,2025-01-01\n"
	data := t.TempDir()
	imported(t, data, table, voteFlags(t)...)
	withService(t, data, func(s *service.Service) { mergeItems(t, s, "old", "x") })

	r, _ := compared(t, data, table, cli.OK, voteFlags(t, "--repair")...)
	require.True(t, r.Agree)
	require.Equal(t, []string{"ian upvote x", "eva downvote x"}, storedLikes(t, data))
}

func TestARepairChangesMergedVotesAndTimes(t *testing.T) {
	const table = "user_id,item_id,vote,liked_at\ntwin,x,%d,%s\neva,old,%[1]d,%[2]s\njo,x,-1,2025-01-01\n"
	data := t.TempDir()
	imported(t, data, fmt.Sprintf(table, -1, "2025-01-01"), voteFlags(t)...)
	withService(t, data, func(s *service.Service) {
		mergeUsers(t, s, "twin", "ian", store.MaxErase)
		mergeItems(t, s, "old", "x")
	})

	compared(t, data, fmt.Sprintf(table, 1, "2025-01-01"), cli.OK, voteFlags(t, "--repair")...)
	require.Equal(t, []string{"eva upvote x", "ian upvote x", "jo downvote x"}, storedLikes(t, data))
	r, _ := compared(t, data, fmt.Sprintf(table, 1, "2020-05-05"), cli.OK, voteFlags(t, "--repair", "--as-of", "10m")...)
	require.EqualValues(t, 2, r.Repair.Times)
	compared(t, data, fmt.Sprintf(table, 1, "2020-05-05"), cli.OK, voteFlags(t, "--compare")...)
}

func TestTheTimeOfEitherMergedLikeIsRight(t *testing.T) {
	const table = "user_id,item_id,liked_at\neva,x,2025-01-01\neva,old,2025-02-02\nian,x,2025-02-02\nian,old,2025-01-01\n"
	data := t.TempDir()
	imported(t, data, table, plainFlags(t)...)
	withService(t, data, func(s *service.Service) { mergeItems(t, s, "old", "x") })
	compared(t, data, table, cli.OK, plainFlags(t, "--compare")...)
}

// disturbed is a service in which something happens just before the scan, or just after it.
type disturbed struct {
	*service.Service
	before, after func()
}

func (s *disturbed) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	s.before()
	s.before = func() {}
	page, err := s.Service.WalkEdges(ctx, after, limit)
	s.after()
	s.after = func() {}
	return page, err
}

func TestARepairKeepsTheLikesThatAMergeMovesMeanwhile(t *testing.T) {
	const table = "user_id,item_id\neva,x\neva,y\nian,z\n"
	merges := map[string]func(*service.Service){
		"users":             func(s *service.Service) { mergeUsers(t, s, "eva", "jo", store.MaxErase) },
		"users, unfinished": func(s *service.Service) { mergeUsers(t, s, "eva", "jo", 1) },
		"items":             func(s *service.Service) { mergeItems(t, s, "x", "z") },
	}
	for name, merge := range merges {
		for _, when := range []string{"before", "after"} {
			t.Run(name+" "+when+" the scan", func(t *testing.T) {
				data := t.TempDir()
				imported(t, data, table, plainFlags(t)...)
				withService(t, data, func(s *service.Service) {
					target := &disturbed{Service: s, before: func() { merge(s) }, after: func() {}}
					if when == "after" {
						target.before, target.after = target.after, target.before
					}
					c := readComparison(t, s, target, table, importer.Snapshot{Complete: time.Now(), Certain: true})

					_, err := c.Compare(t.Context(), func(d importer.Difference) error { return fmt.Errorf("a difference: %+v", d) })
					require.NoError(t, err)
					_, err = c.Repair(t.Context())
					require.NoError(t, err)
				})
				require.Len(t, storedLikes(t, data), 3)
			})
		}
	}
}

func TestARepairKeepsAClickThatWasSlowToAnswer(t *testing.T) {
	const export = "user_id,item_id,liked_at\neva,x,2025-01-01\nian,x,2025-01-01\n"
	data := t.TempDir()
	imported(t, data, export, plainFlags(t)...)
	began := time.Now().Add(-10 * time.Minute)
	withService(t, data, func(s *service.Service) {
		click(t, s, time.Since(began)+4*time.Second, likes.Set, "jo", "x")
		click(t, s, time.Since(began)+6*time.Second, likes.Clear, "ian", "x")
	})

	r, _ := compared(t, data, export, cli.OK, plainFlags(t, "--repair", "--max-unlikes", "9", "--as-of", began.Format(time.RFC3339Nano))...)
	require.EqualValues(t, 2, r.Newer)
	require.Equal(t, []string{"eva likes x", "jo likes x"}, storedLikes(t, data))
}

func TestTheLikesOfDeletedItemsAreNoDifference(t *testing.T) {
	const live = "user_id,item_id\neva,live\n"
	data := t.TempDir()
	imported(t, data, live+"eva,x\nian,x\neva,y\neva,hidden\n", plainFlags(t)...)
	admin, call := serve(t, write(t, "likectl.yaml", votes), data)
	flags := []string{"--admin", admin, "--item-type", "post", "--repair"}
	export := func(flags ...string) int {
		out, _, _, err := executeExport(t.Context(), NewExportCmd(), append(flags, "--admin", admin, "--data", data)...)
		require.NoError(t, err)
		return strings.Count(out, "\n") - 1
	}
	require.Contains(t, call("DELETE", "/v1/items", `{"item_type":"post","item_id":"x"}`), "deleted")
	require.Contains(t, call("DELETE", "/v1/items", `{"item_type":"post","item_id":"y"}`), "deleted")
	require.Contains(t, call("PUT", "/v1/items", `{"item_type":"post","item_id":"hidden","state":"hidden"}`), "hidden")

	r, _ := compared(t, data, live+"eva,hidden\njo,x\n", cli.OK, flags...)
	require.Equal(t, []any{true, int64(4)}, []any{r.Agree, r.Deleted})
	require.Equal(t, []int{5, 2}, []int{export(), export("--skip-deleted")})

	// The source was read before the items came back, one through the API and one in a batch.
	require.Contains(t, call("PUT", "/v1/items", `{"item_type":"post","item_id":"x","state":"live"}`), "live")
	_, _, _, err := executeImport(t.Context(), strings.NewReader("item_id,state\ny,live\n"),
		"-", "--kind", "items", "--widen", "--item-type", "post", "--admin", admin, "--data", data)
	require.NoError(t, err)
	r, _ = compared(t, data, live+"eva,hidden\n", cli.OK, flags...)
	require.Equal(t, []any{true, int64(3)}, []any{r.Agree, r.Deleted})
	require.Equal(t, 5, export("--skip-deleted"))

	// A source that has a restored item is compared as usual, and so is an item that was never deleted.
	r, _ = compared(t, data, live+"eva,x\neva,y\n", cli.OK, flags...)
	require.Equal(t, []string{"eva", "ian"}, users(r.OnlyLikectl))
	require.Equal(t, 3, export())
}

func TestAllDifferencesAreWrittenToAFile(t *testing.T) {
	data, path := t.TempDir(), filepath.Join(t.TempDir(), "differences.csv")
	imported(t, data, numbered(0, 403), plainFlags(t)...)
	const table = "user_id,item_id,liked_at\nu0,p0,2025-01-01\n=1+1,p0,\n"

	compared(t, data, table, cli.Usage, plainFlags(t, "--repair", "--differences", path)...)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	require.Len(t, lines, 1+404)
	require.Subset(t, lines, []string{
		"difference,action,user_id,item_type,item_id,counter,liked_at,liked_at_in_likectl",
		"other_time,like,u0,post,p0,likes,2025-01-01T00:00:00Z,",
		"only_in_source,like,'=1+1,post,p0,likes,,",
		"only_in_likectl,unlike,u402,post,p402,likes,,",
	})

	for precious, refusal := range map[string]string{path: "a file of its own", filepath.Join(data, "likes.db"): "belongs to the data folder"} {
		_, _, _, err := executeImport(t.Context(), nil, plainFlags(t, path, "--compare", "--differences", precious, "--data", data)...)
		require.ErrorContains(t, err, refusal)
	}
}

func TestARepairCorrectsTimesInBothDirections(t *testing.T) {
	const header = "user_id,item_id,liked_at\n"
	for name, c := range map[string]struct{ first, firstFlags, second, secondFlags, want string }{
		"a zone": {
			first: header + "ann,1,2024-03-01 10:00:00\nann,2,2024-03-01 12:00:00\n", secondFlags: "--timezone Asia/Tokyo",
			want: "2024-03-01T01:00:00Z 2024-03-01T03:00:00Z",
		},
		"day and month": {
			first: header + "ann,1,03/04/2024\nann,2,04/03/2024\n", firstFlags: "--time-format mdy", secondFlags: "--time-format dmy",
			want: "2024-04-03T00:00:00Z 2024-03-04T00:00:00Z",
		},
		"a default time": {
			first: header + "ann,1,\nann,2,\n", firstFlags: "--default-time now", second: header + "ann,1,2012-01-01\nann,2,2024-01-01\n",
			want: "2012-01-01T00:00:00Z 2024-01-01T00:00:00Z",
		},
	} {
		t.Run(name, func(t *testing.T) {
			data, second := t.TempDir(), cmp.Or(c.second, c.first)
			imported(t, data, c.first, plainFlags(t, strings.Fields(c.firstFlags)...)...)
			flags := plainFlags(t, strings.Fields(c.secondFlags)...)

			r, _ := compared(t, data, second, cli.Failure, append(flags, "--compare")...)
			require.Equal(t, []int64{0, 2}, []int64{r.Equal, r.OtherTime.Count})
			compared(t, data, second, cli.OK, append(flags, "--repair")...)
			compared(t, data, second, cli.OK, append(flags, "--compare")...)

			out, _, _, err := executeExport(t.Context(), NewExportCmd(), "--data", data)
			require.NoError(t, err)
			rows := slices.Sorted(strings.Lines(out))[:2]
			require.Equal(t, c.want, strings.Split(rows[0], ",")[3]+" "+strings.Split(rows[1], ",")[3])
		})
	}
}

func TestTimesThatDoNotContradictAreNoDifference(t *testing.T) {
	data := t.TempDir()
	clicked := time.Now().UTC().Add(-time.Hour)
	imported(t, data, "user_id,item_id\n", plainFlags(t)...)
	withService(t, data, func(s *service.Service) {
		for _, user := range []string{"seconds", "day", "undated", "ahead"} {
			click(t, s, time.Since(clicked), likes.Set, user, "x")
		}
		click(t, s, time.Minute, likes.Set, "later", "x")
	})
	table := fmt.Sprintf("user_id,item_id,liked_at\nseconds,x,%s\nday,x,%s\nundated,x,\nahead,x,2080-01-01\nlater,x,2025-01-01\n",
		clicked.Add(-40*time.Second).Format(time.RFC3339), clicked.Format(time.DateOnly))

	for _, flags := range [][]string{nil, {"--default-time", "now"}} {
		r, _ := compared(t, data, table, cli.OK, plainFlags(t, append(flags, "--compare")...)...)
		require.EqualValues(t, 5, r.Equal)
	}
}

func TestCorrectedTimesOrderTheListsAtEveryTier(t *testing.T) {
	const table = "user_id,item_id,liked_at\nann,a,%d-01-01\nann,b,2023-01-01\nbob,a,2023-01-01\n"
	for tier := 1; tier <= 4; tier++ {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			file, data := write(t, "likectl.yaml", fmt.Sprintf("%stier: %d\nredis: {timeout: 5s}\nkafka: {timeout: 30s}\n", votes, tier)), t.TempDir()
			admin, call := serve(t, file, data)
			for _, c := range []struct {
				year          int
				items, likers string
			}{{2024, `"a".*"b"`, `"ann".*"bob"`}, {2022, `"b".*"a"`, `"bob".*"ann"`}, {2025, `"a".*"b"`, `"ann".*"bob"`}} {
				compared(t, data, fmt.Sprintf(table, c.year), cli.OK, "--admin", admin, "--item-type", "post", "--repair")
				require.Regexp(t, c.items, call("GET", "/v1/me/likes?user_id=ann&order=latest", ""))
				require.Regexp(t, c.likers, call("GET", "/v1/likers?item_type=post&item_id=a&order=latest", ""))
			}
		})
	}
}

func TestARepairFromDamagedIDsRemovesNothing(t *testing.T) {
	data := t.TempDir()
	imported(t, data, "user_id,item_id\nann,1\nann,2\n", plainFlags(t)...)
	_, message := compared(t, data, "user_id,item_id\nann,1.0\nann,2.0\n", cli.Usage, plainFlags(t, "--repair")...)
	require.Contains(t, message, "--exact-ids")
	require.Equal(t, []string{"ann likes 1", "ann likes 2"}, storedLikes(t, data))
}
