package main

import (
	"fmt"

	"github.com/stretchr/testify/require"
)

func init() { addSteps((*walk).lockItem) }

func likeOf(item, user string) string {
	return fmt.Sprintf(`{"item_type":"post","item_id":%q,"user_id":%q}`, item, user)
}

// lockItem locks a new item that two users like. One of them then withdraws.
func (w *walk) lockItem() {
	w.start()
	item := w.name("/locked")
	for _, user := range w.users[:2] {
		w.until(`{"status":"`, "POST", "/v1/like", likeOf(item, user))
		w.model.write(edge{user, item, "likes"}, true)
	}
	if w.random.IntN(2) == 0 {
		w.importLines("items", "item_id,locked", item+",true")
	} else {
		w.until("200 OK", "PUT", "/v1/items", fmt.Sprintf(`{"item_type":"post","item_id":%q,"locked":true}`, item))
	}
	w.importLines("items", "item_id,locked", item+",false") // an outdated row
	w.locked = append(w.locked, item)
	w.checkCounts()
	w.until(`{"status":"`, "DELETE", "/v1/like", likeOf(item, w.users[0]))
	w.model.write(edge{w.users[0], item, "likes"}, false)
}

// checkLocks requires that the locked items show their counts, and refuse a like.
func (w *walk) checkLocks() {
	for _, item := range w.locked {
		w.until(`"locked":["post:`+item+`"]`, "GET", "/v1/reactions?item_type=post&item_ids="+item, "")
		require.Contains(w.t, w.request(w.t, "POST", "/v1/like", likeOf(item, w.users[0])), "403 Forbidden")
		w.until(w.model.counts(item), "GET", countOf(item), "")
	}
}
