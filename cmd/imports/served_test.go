package imports

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUndatedLikesAreListedLast(t *testing.T) {
	for _, indexed := range []bool{false, true} {
		file, data := write(t, "likectl.yaml", fmt.Sprintf("lists: {latest_likers: %t}", indexed)), t.TempDir()
		imported(t, data, "user_id,item_id,liked_at\n1,1,\n2,1,2015-01-01\n3,1,2023-01-01\n4,1,\n5,1,2020-01-01\n", "--item-type", "post")
		_, call := serve(t, file, data)
		for limit := 1; limit <= 5; limit++ {
			var page struct {
				Likers []struct {
					User string `json:"user_id"`
				}
				Next string `json:"next_cursor"`
			}
			users := ""
			for more := true; more; more = page.Next != "" {
				answer := call("GET", fmt.Sprintf("/v1/likers?item_type=post&item_id=1&order=latest&limit=%d&cursor=%s", limit, page.Next), "")
				require.Contains(t, answer, "likers")
				require.NoError(t, json.Unmarshal([]byte(answer), &page))
				for _, liker := range page.Likers {
					users += liker.User
				}
			}
			require.Equal(t, "35241", users, "indexed %t, limit %d", indexed, limit)
		}
	}
}
