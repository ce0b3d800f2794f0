package tiertest

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// These match the parts of a response whose digits are unrelated to the hidden count.
var (
	tookPattern    = regexp.MustCompile(`"took_ms":\d+`)
	leftPattern    = regexp.MustCompile(`;[rt]=\d+`)
	instantPattern = regexp.MustCompile(`"(as_of|liked_at)":"[^"]+"`)
)

// many is a count that appears nowhere else in a response, in full or abbreviated.
const (
	many      = 1847
	manyShort = "1.8K"
)

// web94 hides the counts of an item: no answer to anybody but the owner has the
// number in any byte, and all of them say that it is hidden.
func web94(w *webCase) {
	owner, stranger := w.newUser(), w.newUser()
	loud, quiet := w.newItem(), w.newItem()
	w.owned(loud, owner, `,"counts":"hidden"`)
	w.owned(quiet, owner, `,"counts":"hidden"`)
	w.liked(loud, many)
	w.liked(quiet, 2)
	viewers := []viewer{
		{"anonymous", w.anybody(0), 0, false},
		{"stranger", w.as(stranger, 0), stranger, false},
		{"service", w.service(), 0, false},
		{"service as stranger", w.service(), stranger, true},
	}
	edges := map[string]bool{"like": true, "unlike": true, "save": true, "unsave": true, "has": true, "has by body": true}
	for _, v := range viewers {
		liked := map[likes.ItemID]string{} // the version of the like
		for _, name := range inOrder {
			call := itemCalls(loud)[name]
			if call.needsToken && v.token == "" || v.user == 0 && edges[name] {
				continue
			}
			texts, again := map[likes.ItemID]string{}, false
			for _, item := range []likes.ItemID{loud, quiet} {
				call := itemCalls(item)[name]
				if v.named {
					call = call.asUser(v.user)
				}
				headers := []string{"X-Request-Id", "same"}
				if version := liked[item]; version != "" { // so memberships are those after the like, everywhere
					headers = append(headers, "Like-Min-Version", version)
				}
				a, err := v.do(w.Context(), call.method, call.path, call.body, headers...)
				require.NoError(w, err)
				require.Equal(w, http.StatusOK, a.status, "%s to %s: %s", name, v.name, a.body)
				again = again || a.again
				if name == "like" {
					liked[item] = a.header.Get("Like-Version")
				}
				a.header.Del("Like-Version") // it names the edge and its clock, and is opaque
				texts[item] = instantPattern.ReplaceAllString(transcript(a, item), "")
				if !strings.HasPrefix(name, "has") {
					require.Contains(w, texts[item], `"hidden":true`, "%s to %s", name, v.name)
				}
				require.Empty(w, a.header.Get("Etag"))
				kept := "private, no-store"
				if v.token == "" && strings.HasPrefix(call.path, "/v1/count?") { // it must be cacheable, to replace the cached count
					kept = "public, s-maxage="
				}
				require.Contains(w, a.header.Get("Cache-Control"), kept)
			}
			require.NotRegexp(w, `184[5-9]|`+regexp.QuoteMeta(manyShort), texts[loud], "%s to %s", name, v.name)
			if again && edges[name] {
				continue // a retried request may report no change
			}
			require.Equal(w, texts[quiet], texts[loud], "%s to %s tells a loved item from one that is not", name, v.name)
		}
	}
	w.inLists(stranger, loud, quiet)
	c := w.as(owner, 0)
	w.shows(c, loud, many)
	a, err := c.do(w.Context(), http.MethodGet, itemCalls(loud)["count"].path, "")
	require.NoError(w, err)
	require.Equal(w, "private, no-store", a.header.Get("Cache-Control"), "what the owner is told is not for others")
	w.applied(func() error {
		likers, err := c.likers(w.Context(), loud, likes.MaxPage)
		require.NoError(w, err)
		return differs("how many likers are listed", many, len(likers))
	})
	require.Equal(w, int64(many+1), w.mutate(c, http.MethodPost, loud).Count)
}

// inOrder lists the calls for an item: writes before their reads, ending in the initial state.
var inOrder = []string{
	"like", "save", "view", "share", "count", "all counts", "counts", "counts by body", "has", "has by body", "likers", "savers", "unlike", "unsave",
}

// inLists checks that neither the order nor the other item's count reveals the hidden count.
func (w *webCase) inLists(u likes.UserID, loud, quiet likes.ItemID) {
	w.Helper()
	c := w.as(u, 0)
	shown := w.newItem()
	w.liked(shown, 3)
	body := `{"items":[` + likeBody(quiet) + "," + likeBody(shown) + "," + likeBody(loud) + `]}`
	var a answer
	var err error
	want := fmt.Sprintf(`{"counts":{"post:%d":{"hidden":true},"post:%d":{"likes":3},"post:%d":{"hidden":true}},`, quiet, shown, loud)
	w.applied(func() error {
		a, err = c.do(w.Context(), http.MethodPost, "/v1/counts", body)
		require.NoError(w, err)
		if !strings.HasPrefix(string(a.body), want) {
			return fmt.Errorf("the counts are %s, want %s", a.body, want)
		}
		return nil
	})
	for _, item := range []likes.ItemID{quiet, shown, loud} {
		w.mutate(c, http.MethodPost, item)
	}
	var at []int
	w.applied(func() error {
		a, err = c.do(w.Context(), http.MethodGet, "/v1/me/likes", "")
		require.NoError(w, err)
		at = at[:0]
		for _, item := range []likes.ItemID{shown, quiet, loud} { // newest ids first
			at = append(at, strings.Index(string(a.body), `"`+strconv.FormatInt(int64(item), 10)+`"`))
		}
		return differs("an item is not listed", false, slices.Contains(at, -1))
	})
	require.IsIncreasing(w, at, "%s", a.body)
	for _, item := range []likes.ItemID{quiet, shown, loud} {
		w.mutate(c, http.MethodDelete, item)
	}
}
