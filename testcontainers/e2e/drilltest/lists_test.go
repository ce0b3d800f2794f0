package drilltest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	containers "likectl/testcontainers"
)

// User 1 sends the requests that warm the service up. Users 2 and 3 are measured for lists, and 4 and 5 for totals.
var measuredHistories = []int{400, 1000, 20_000, 1000, 20_000}

func TestListsReadFewPagesOfAnOldStore(t *testing.T) {
	postgres := containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements", "autovacuum=off")
	s := newAgedService(t, postgres, 1, 1, slices.Concat(measuredHistories, slices.Repeat([]int{400}, 300)), 25_000)
	query(t, s.dsn, "create extension pg_stat_statements")
	query(t, s.dsn, "update items set state = 3 where item_id % 100 = 0")
	query(t, s.dsn, "vacuum items")
	query(t, s.dsn, "checkpoint")

	// A restart empties the buffers. Items are then read, since those of a running service are in memory.
	postgres.Kill(t)
	postgres.Start(t)
	s.start(t, 1)
	s.readAllItems(t)
	get := func(path string, user int64, scope auth.Scope) string {
		query(t, s.dsn, "select pg_stat_statements_reset()::text")
		got := send(t.Context(), http.MethodGet, s.instances[0].URL+path, s.token(user, scope), "")
		require.Equal(t, http.StatusOK, got.status, got.text)
		return got.text
	}
	pagesRead := func() int64 {
		return number(t, s.dsn, "select coalesce(sum(shared_blks_read), 0) from pg_stat_statements")
	}

	for user, most := range map[int64]int64{2: 60, 3: 250} {
		var page struct{ Likes []any }
		require.NoError(t, json.Unmarshal([]byte(get("/v1/me/likes?order=latest&limit=20", user, auth.User)), &page))
		require.Len(t, page.Likes, 20)
		t.Logf("the newest 20 of %d likes take %d pages from the disk", measuredHistories[user-1], pagesRead())
		require.Positive(t, pagesRead())
		require.LessOrEqual(t, pagesRead(), most)
	}

	for user, most := range map[int64]int64{4: 200, 5: 500} {
		var totals struct{ Given map[string]int }
		require.NoError(t, json.Unmarshal([]byte(get("/v1/users/"+userID(user)+"/totals", 1, auth.Service)), &totals))
		t.Logf("the totals of %d likes take %d pages from the disk", measuredHistories[user-1], pagesRead())
		require.LessOrEqual(t, pagesRead(), most)
		live := number(t, s.dsn, fmt.Sprintf(`select count(*) from edges join items using (item_type, item_id)
			where state = 1 and user_id = (select key_number from text_ids where name = '%s')`, userID(user)))
		require.Less(t, live, int64(measuredHistories[user-1]))
		require.EqualValues(t, live, totals.Given["likes"])
	}

	// Background jobs have their own statements, so only those that a feed's likers add are counted.
	statements := func(items int64, likers int) int64 {
		ids := make([]string, items)
		for i := range items {
			ids[i] = itemID(1 + i)
		}
		text := get(fmt.Sprintf("/v1/reactions?item_type=post&likers=%d&item_ids=%s", likers, strings.Join(ids, ",")), 6, auth.User)
		require.NotContains(t, text, "likers_unknown")
		require.Equal(t, likers > 0, strings.Contains(text, `"likers":{"post:`))
		return number(t, s.dsn, `select coalesce(sum(calls), 0) from pg_stat_statements
			where query ~ 'order by liked_at|from text_ids|from blocks' and query !~ 'pg_stat|restricted|from items'`)
	}
	statements(200, 0) // the viewer's id and blocks are read once
	require.Zero(t, statements(200, 0))
	few := statements(5, 3)
	t.Logf("likers add %d statements to a feed", few)
	require.EqualValues(t, 2, few, "one for the likers, and one for their text ids")
	require.Equal(t, few, statements(200, 3))
}
