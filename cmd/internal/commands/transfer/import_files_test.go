package transfer

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/likes"
)

// imported imports a file into a data folder, and returns the report and the notices.
func imported(t *testing.T, data, text string, flags ...string) (importReport, string) {
	t.Helper()
	out, errOut, _, err := executeImport(t.Context(), nil, append(flags, write(t, "input", text), "--data", data, "--create", "--output", "json")...)
	require.NoError(t, err)
	require.NotRegexp(t, `.{101}`, errOut)
	return decode(t, out), regexp.MustCompile(`\n +`).ReplaceAllString(errOut, " ")
}

// likersOf returns the likes of post 1.
func likersOf(t *testing.T, data string) []likes.Member {
	t.Helper()
	tr := tier(t, data)
	page, _, err := tr.Tier.Service.Likers(t.Context(), likes.Likes, likes.Item{Type: 1, ID: 1}, "", likes.MaxPage)
	require.NoError(t, err)
	require.NoError(t, tr.Close(t.Context()))
	return page
}

func TestATableWithItsOwnNamesIsImportedWithFlagsAlone(t *testing.T) {
	const text = "Id,PostId,UserId,Created\n1,1,21,2022-07-01 12:00:00.25\n2,1,22,2022-12-01 12:00:00\n"
	flags := []string{"--columns", "user_id=UserId,item_id=PostId,liked_at=Created", "--item-type", "post"}
	data := t.TempDir()
	r, notes := imported(t, data, text, flags...)
	require.Equal(t, []string{"Id"}, r.Ignored)
	require.Equal(t, 1, strings.Count(notes, `ignored the columns ["Id"]`), notes)
	require.Equal(t, 1, strings.Count(notes, "read 2 times without a zone as UTC"), notes)
	require.Equal(t, time.Date(2022, 7, 1, 12, 0, 0, 250e6, time.UTC), likersOf(t, data)[0].LikedAt)

	data = t.TempDir()
	_, notes = imported(t, data, text, append(flags, "--timezone", "America/New_York")...)
	require.NotContains(t, notes, "without a zone")
	page := likersOf(t, data)
	require.Equal(t, []int{16, 17}, []int{page[0].LikedAt.Hour(), page[1].LikedAt.Hour()})

	imported(t, data, "23\t1\t5\t881250949\n", "--no-header", "--columns", "user_id=1,item_id=2,liked_at=4", "--item-type", "post")
	require.Equal(t, 1997, likersOf(t, data)[2].LikedAt.Year())
}

func TestUndatedFilesDoNotDependOnLineNumbers(t *testing.T) {
	const liked = "user_id,item_type,item_id\n21,post,1\n22,post,1\n23,post,1\n"
	data := t.TempDir()
	imported(t, data, liked)
	require.False(t, likersOf(t, data)[0].Dated())
	imported(t, data, "user_id,item_type,item_id,action\n23,post,1,unlike\n22,post,1,unlike\n21,post,1,unlike\n")
	require.Empty(t, likersOf(t, data))

	_, notes := imported(t, data, liked)
	require.Regexp(t, `for 3 likes, an earlier import has stored an unlike.*--default-time now`, notes)
	imported(t, data, liked, "--default-time", "now")
	require.Len(t, likersOf(t, data), 3)
}

func TestTimesBefore2020AndInTheFuture(t *testing.T) {
	const header = "user_id,item_type,item_id,action,liked_at\n"
	data := t.TempDir()
	r, notes := imported(t, data, header+"21,post,1,unlike,2017-05-05\n21,post,1,like,2016-05-05\n22,post,1,like,2090-01-01\n")
	require.EqualValues(t, 1, r.Future)
	require.Contains(t, notes, "in the future in 1 row")
	imported(t, data, header+"\n\n\n21,post,1,like,2017-05-04\n")
	page := likersOf(t, data)
	require.Len(t, page, 1)
	require.EqualValues(t, 22, page[0].Edge.User)
}

func TestAnAmbiguousFileChangesNothing(t *testing.T) {
	data := t.TempDir()
	for want, text := range map[string]string{
		"line 3: liked_at \"03/04/2023\" can be read day first or month first": "user_id,item_type,item_id,liked_at\n1,post,1,2023-01-01\n2,post,1,03/04/2023\n",
		"line 3: an earlier row gives this item 4 views":                       "item_type,item_id,counter,count\npost,1,views,4\npost,1,views,5\n",
	} {
		_, _, code, err := executeImport(t.Context(), nil, write(t, "x.csv", text), "--data", data, "--create", "--on-error", "skip")
		require.Equal(t, cli.Usage, code)
		require.ErrorContains(t, err, want)
		require.NoFileExists(t, filepath.Join(data, "likes.db"))

		_, _, code, err = executeImport(t.Context(), strings.NewReader(text), "-", "--data", t.TempDir(), "--create", "--on-error", "skip")
		require.Equal(t, cli.Usage, code)
		require.ErrorContains(t, err, "nothing was imported")
	}
	left, err := os.ReadDir(data)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestSkippingEveryRowIsAnError(t *testing.T) {
	path := write(t, "x.csv", "user_id,item_type,item_id\nann,post,1\nbob,post,1\n")
	_, _, code, err := executeImport(t.Context(), nil, path, "--data", t.TempDir(), "--create", "--on-error", "skip")
	require.Equal(t, cli.Usage, code)
	require.ErrorContains(t, err, "every row is bad")
}

func TestAStartingTotalCountsOnce(t *testing.T) {
	data, item := t.TempDir(), likes.Item{Type: 1, ID: 1}
	viewAndCount := func() int64 {
		tr := tier(t, data)
		view := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: item}, Event: likes.NewEventID(time.Now())}
		r := tr.Tier.Service.Apply(t.Context(), []likes.Mutation{view})[0]
		require.NoError(t, r.Err)
		require.NoError(t, tr.Close(t.Context()))
		return r.Count.N
	}
	const totals = "item_type,item_id,counter,count\npost,1,views,5000000000\npost,1,shares,12\n"
	require.EqualValues(t, 1, viewAndCount())
	r, _ := imported(t, data, totals)
	require.EqualValues(t, 2, r.Changed)
	r, _ = imported(t, data, totals)
	require.EqualValues(t, 2, r.Unchanged)
	require.EqualValues(t, 5_000_000_002, viewAndCount())

	imported(t, data, "id;seen\n1;70\n", "--columns", "item_id=id,count=seen", "--item-type", "post", "--counter", "views")
	require.EqualValues(t, 73, viewAndCount(), "a corrected total replaces the old one")
}
