package apptest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/likectltest"
	"likectl/testcontainers/suites/tiertest"
)

// likedPages returns the item ids on each page of a user's likes.
func likedPages(t *testing.T, url, token string) (pages [][]string) {
	t.Helper()
	for next := url; ; {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, next, http.NoBody)
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		var page struct {
			Likes  []map[string]string `json:"likes"`
			Cursor string              `json:"next_cursor"`
		}
		require.NoError(t, json.NewDecoder(response.Body).Decode(&page))
		require.NoError(t, response.Body.Close())
		var items []string
		for _, like := range page.Likes {
			items = append(items, like["item_id"])
		}
		pages = append(pages, items)
		if page.Cursor == "" {
			return pages
		}
		next = url + "&cursor=" + page.Cursor
	}
}

func TestDeletedPostsLeaveNoGapsInAUsersLikes(t *testing.T) {
	s := likectltest.Start(t, likectltest.Options{Binary: tiertest.Build(t)})
	for i := range 12 {
		item := likectl.Item{Type: "post", ID: fmt.Sprint("p", i)}
		_, err := s.Like(t.Context(), "ann", item)
		require.NoError(t, err)
		if i >= 5 {
			require.NoError(t, s.DeleteItem(t.Context(), item))
		}
	}
	token, err := s.SignToken("ann", time.Hour)
	require.NoError(t, err)
	url := s.URL + "/v1/me/likes?order=latest&limit="
	require.Equal(t, [][]string{{"p4", "p3", "p2", "p1", "p0"}}, likedPages(t, url+"5", token))
	require.Equal(t, [][]string{{"p4", "p3", "p2"}, {"p1", "p0"}}, likedPages(t, url+"3", token))
}
