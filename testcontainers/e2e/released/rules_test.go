package released_test

import (
	"database/sql"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likesqlite"
	"likectl/pkg/store/datadir"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

// rules adds to feeds a policy, which the store records. Such a store also has a topic, daily rows and SQL views.
const rules = changeFeed + `, top: {enabled: true, private_owners: true}, likers: {service: [saves], owner: [down]},
  items: {refuse_own: [likes]}, erase: {backup_retention: 90d}`

// fillRules stores an item with an owner, a topic and a like that is older than the short windows.
func fillRules(t *testing.T, s *tiertest.Server, service, data string) []request {
	t.Helper()
	write(t, s, edge(http.MethodPut, "items", service, `"item_id":"soup","owner_id":"cook","topic":"crème brûlée"`), http.StatusOK)
	file := filepath.Join(t.TempDir(), "old.csv")
	require.NoError(t, os.WriteFile(file, []byte("user_id,item_id,liked_at\nfan,soup,"+time.Now().AddDate(0, 0, -40).Format(time.RFC3339)+"\n"), 0o600))
	administer(t, *binary, s, data, "import", file, "--item-type", "post")
	byTopic := get(topLikes + "&topic=cr%C3%A8me+br%C3%BBl%C3%A9e")
	shows(t, s, byTopic, `"item_id":"soup"`)
	as := func(path string) request { return request{Method: http.MethodGet, Path: path, Token: service} }
	return []request{
		byTopic, get(topLikes + "&owner_id=cook"), as(topLikes + "&owner_id=cook"),
		like(service, "cook", "soup"), as("/v1/likers?item_type=post&item_id=1&counter=saves&user_id=3"),
	}
}

// histories lists the days on which some counters changed, as "query date count". Nothing else keeps the days of views.
func histories(t *testing.T, s *tiertest.Server) (days []string) {
	t.Helper()
	for _, query := range []string{"item_id=1", "item_id=1&counter=views", "item_id=soup"} {
		var history struct {
			Days []struct {
				Date  string
				Count json.Number
			}
		}
		require.NoError(t, json.Unmarshal([]byte(write(t, s, get("/v1/history?item_type=post&days=365&"+query), http.StatusOK).body), &history))
		for _, day := range history.Days {
			if day.Count != "0" {
				days = append(days, query+" "+day.Date+" "+string(day.Count))
			}
		}
	}
	return days
}

// recent drops the days that have left the history, or are about to.
func recent(days []string) []string {
	oldest := time.Now().AddDate(0, 0, -360).Format(time.DateOnly)
	return slices.DeleteFunc(append([]string{}, days...), func(day string) bool { return strings.Fields(day)[1] < oldest })
}

// ownView is an application's view that is built on one of likectl's.
const ownView = "create view shop_counts as select item_type, item_id, counter, count from likectl_counts"

// views returns the rows of the SQL views, as an application reads them.
func (s served) views(t *testing.T) []string {
	t.Helper()
	const query = `select item_type || ' ' || item_id || ' ' || counter || ' ' || count from likectl_counts where count <> 0
		union all select user_id || ' ' || item_type || ' ' || item_id || ' ' || counter || ' ' || liked_at from likectl_likes`
	var text string
	if s.dsn != "" {
		var err error
		text, err = containers.SharedPostgres(t).Exec(t.Context(), "psql", "-U", "postgres", "-Atc", strings.Replace(query, "likectl_counts", "shop_counts", 1), containers.DatabaseName(s.dsn))
		require.NoError(t, err)
	} else {
		db, err := sql.Open("sqlite", "file:"+datadir.DatabaseIn(s.data)+"?mode=ro&_pragma=busy_timeout(10000)")
		require.NoError(t, err)
		defer func() { require.NoError(t, db.Close()) }()
		require.NoError(t, db.QueryRowContext(t.Context(), "with found(line) as ("+query+") select group_concat(line, char(10)) from found").Scan(&text))
	}
	return slices.Sorted(strings.SplitSeq(strings.TrimSpace(text), "\n"))
}

func TestAProgramInheritsTheRecordedPolicy(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*/sqlite-rules.zip")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	later, err := filepath.Glob("testdata/*/sqlite-scores.zip")
	require.NoError(t, err)
	for _, file := range append(files, later...) {
		s, err := inprocess.Open(t.Context(), likesqlite.Folder(unpack(t, file)), inprocess.Options{})
		require.NoError(t, err)
		_, err = s.Like(t.Context(), "cook", likectl.Item{Type: "post", ID: "soup"})
		require.ErrorContains(t, err, "own items")
		require.NoError(t, s.Close(t.Context()))
	}
}
