package drilltest_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A drill that passes means something only if the oracle notices wrong responses.
func TestTheOracleFindsPlantedFaults(t *testing.T) {
	const none, one = `"counts":{KEY:{"likes":0,"heart":0}}`, `"counts":{KEY:{"likes":1,"heart":0}}`
	now := time.Now()
	earlier := now.Add(-time.Minute)
	o := newOracle(3, &dataset{items: 1000, users: 1000})
	o.recordClick(&click{edge: edge{count{1, "likes"}, 10}, response: response{span: span{earlier, earlier}, status: http.StatusOK}})
	for _, c := range []struct {
		user, item int64
		stale      bool
		body, want string
	}{
		{10, 1, false, one + `,"mine":{KEY:["likes"]}`, ""},
		{10, 1, true, none + `,"mine_unknown":[KEY]`, ""},
		{10, 1, true, one, "an own reaction is wrong"},
		{11, 1, true, one + `,"mine":{KEY:["likes"]}`, "an own reaction is wrong"},
		{10, 1, false, one + `,"mine_unknown":[KEY]`, "a degraded feed is not marked stale"},
		{11, 1, false, none, "a count is wrong"},
		{11, 4, true, one, "a count is wrong"},
		{11, 3, true, none, "a lock is wrong"},
		{7, 7, false, none, ""},
		{11, 7, true, none, "a hidden item is shown"},
		{49, 50, true, none, "a hidden item is shown"},
		{50, 49, true, `"mine_unknown":[KEY]`, "a hidden item is shown"},
		{25, barredItem, true, none, "a hidden item is shown"},
		{11, 4, true, `"errors":{KEY:{"error":"not_found"}}`, "a visible item is not found"},
		{11, 4, true, "", "an item is missing without an error"},
	} {
		f := &feed{user: c.user, items: []int64{c.item}, response: response{span: span{now, now}, status: http.StatusOK, stale: c.stale}}
		body := "{" + strings.ReplaceAll(c.body, "KEY", `"`+itemKey(c.item)+`"`) + "}"
		require.NoError(t, json.Unmarshal([]byte(body), &f.response))
		found := newFindings(now)
		o.checkFeed(f, found)
		require.Equal(t, c.want, strings.Join(slices.Sorted(maps.Keys(found.byRule)), "; "), "%+v", c)
	}
}
