package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/jobs/moderation"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

func init() { addSteps((*walk).retract, (*walk).retractItem, (*walk).notifyOnce) }

// retract takes back a user's reactions to one item or to all.
func (w *walk) retract() {
	w.retractOnly(edge{w.pick(w.users...), w.pick("", w.items[0]), w.pick("", "", "down", "likes")})
}

// retractItem takes back the reactions of all users to an item, of whom some fill more than one step.
func (w *walk) retractItem() {
	only := edge{"", w.items[0], w.pick("", "saves")}
	rows := []string{"user_id,item_id,counter"}
	for range likes.MaxRead + 1 {
		e := edge{w.name("saver"), only.item, "saves"}
		rows = append(rows, e.user+","+e.item+",saves")
		w.model.write(e, true)
	}
	w.importLines("likes", rows...)
	w.retractOnly(only)
}

// retractOnly takes back the reactions that have the given parts. The look-ups must then equal the model.
func (w *walk) retractOnly(only edge) {
	args, want := []string{"retract", "--output", "json"}, 0
	for flag, value := range map[string]string{"--user=": only.user, "--item=post:": only.item, "--counter=": only.counter} {
		if value != "" {
			args = append(args, flag+value)
		}
	}
	rows := []string{"user_id,item_id,counter,liked_at"}
	for e := range w.model.touched {
		if e == (edge{cmp.Or(only.user, e.user), cmp.Or(only.item, e.item), cmp.Or(only.counter, e.counter)}) && w.model.since(e) > 0 {
			w.model.put(e, 0)
			rows = append(rows, strings.Join([]string{e.user, e.item, e.counter, time.Now().Format(time.RFC3339Nano)}, ","))
			want++
		}
	}
	require.Contains(w.t, w.run(args...), fmt.Sprintf(`"retracted":%d,`, want))
	if want > 0 { // rows that are dated after the reactions, and before the retraction
		w.importLines("likes", rows...)
		w.checkExport()
	}
	w.checkLookUp("item", "post:"+w.items[0], " "+w.items[0]+" ")
	w.checkLookUp("user", w.users[0], "{"+w.users[0]+" ")
}

// checkLookUp compares a look-up with those of the model's edges that contain a text.
func (w *walk) checkLookUp(command, id, part string) {
	var found moderation.Findings
	require.NoError(w.t, json.Unmarshal([]byte(w.run(command, id, "--limit", "500", "--output", "json")), &found))
	require.Equal(w.t, new(true), found.CountsEqualEdges, found.Unchecked)
	require.ElementsMatch(w.t, slices.DeleteFunc(w.model.edges(), func(e string) bool { return !strings.Contains(e, part) }),
		tables.Map(found.Recent, func(r moderation.Reaction) string { return fmt.Sprint(edge{r.UserID, r.ItemID, r.Counter}) }))
}

// notifyOnce checks that a filtered feed has one first like for a fan who comes back, and none for the item's owner.
func (w *walk) notifyOnce() {
	w.start()
	e := edge{w.name("fan"), w.name("/own"), "likes"}
	w.until("200 OK", "PUT", "/v1/items", fmt.Sprintf(`{"item_type":"post","item_id":%q,"owner_id":"author"}`, e.item))
	w.until("own items", "POST", "/v1/like", fmt.Sprintf(`{"item_type":"post","item_id":%q,"user_id":"author"}`, e.item))
	w.react("POST", edge{"author", e.item, "saves"})
	w.react("DELETE", e)
	w.react("POST", e)
	w.run("retract", "--user", e.user)
	w.react("POST", e)
	require.EventuallyWithT(w.t, func(t *assert.CollectT) {
		out, err := w.begin("changes", "--counter", "likes,vote", "--cause", "request")()
		require.NoError(t, err)
		var firsts []*bool
		for line := range strings.Lines(out) {
			var c changes.Change
			if require.NoError(t, json.Unmarshal([]byte(line), &c)); c.ItemID == e.item {
				firsts = append(firsts, c.First)
			}
		}
		require.Equal(t, []*bool{new(true), new(false)}, firsts)
	}, time.Minute, 200*time.Millisecond)
}
