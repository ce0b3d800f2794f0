package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// checkLatestLikers requires that each feed begins the item's list by time, and that this has the model's likers.
// The model does not know the times of clicks.
func (w *walk) checkLatestLikers() {
	for _, item := range w.items {
		var want []string
		for e := range w.model.touched {
			if e.item == item && e.counter == "likes" && w.model.since(e) > 0 {
				want = append(want, e.user)
			}
		}

		require.EventuallyWithT(w.t, func(t *assert.CollectT) {
			var list struct {
				Likers []struct {
					User string    `json:"user_id"`
					At   time.Time `json:"liked_at"`
				}
			}
			w.decode(t, "/v1/likers?order=latest&item_type=post&item_id="+item, &list)
			listed := []string{}
			for i, liker := range list.Likers {
				listed = append(listed, liker.User)
				require.False(t, liker.At.After(list.Likers[max(i-1, 0)].At), "%v", list)
			}
			require.ElementsMatch(t, want, listed, item)

			var feed struct{ Likers map[string][]string }
			w.decode(t, "/v1/reactions?likers=2&item_type=post&item_ids="+item, &feed)
			require.Equal(t, map[string][]string{fmt.Sprint("post:", item): listed[:min(len(listed), 2)]}, feed.Likers)
		}, time.Minute, 10*time.Millisecond)
	}
}

func (w *walk) decode(t require.TestingT, path string, into any) {
	answer := w.request(t, "GET", path, "")
	require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(answer, "200 OK ")), into), answer)
}
