package conformancetest

import (
	"context"
	"encoding/hex"
	"iter"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/likectl"
	"likectl/pkg/likectl/likesqlite"
)

// call is a call of the client, and what it takes: "u" a user, "v" a viewer, "i" an item's id and "t" its type.
type call struct {
	takes string
	do    func(user string, item likectl.Item) error
}

func firstError[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		return err
	}
	return nil
}

// everyCall has an entry for each method, and one more for each further id that it takes.
func everyCall(ctx context.Context, c *likectl.Client) map[string]call {
	type item = likectl.Item
	calls := map[string]call{
		"Like":    {"uit", func(u string, i item) error { return errOf(c.Like(ctx, u, i)) }},
		"Unlike":  {"uit", func(u string, i item) error { return errOf(c.Unlike(ctx, u, i)) }},
		"React":   {"uit", func(u string, i item) error { return errOf(c.React(ctx, u, i, "saves")) }},
		"Unreact": {"uit", func(u string, i item) error { return errOf(c.Unreact(ctx, u, i, "saves")) }},
		"View":    {"vit", func(u string, i item) error { return c.View(ctx, u, i) }},
		"Views": {"vit", func(u string, i item) error {
			viewed, err := c.Views(ctx, u, []item{i}, likectl.ViewOptions{})
			if err != nil {
				return err
			}
			return viewed[0].Err
		}},
		"Reactions": {"vit", func(u string, i item) error {
			page, err := c.Reactions(ctx, u, []item{i})
			if err != nil {
				return err
			}
			return page[0].Err
		}},
		"Likers":          {"vit", func(u string, i item) error { return firstError(c.Likers(ctx, u, i, likectl.ListOptions{})) }},
		"AllLikers":       {"it", func(_ string, i item) error { return firstError(c.AllLikers(ctx, i, likectl.ListOptions{})) }},
		"Top":             {"vt", func(u string, i item) error { return errOf(c.Top(ctx, u, i.Type, likectl.TopOptions{})) }},
		"Top owner":       {"v", func(u string, _ item) error { return errOf(c.Top(ctx, "ann", "post", likectl.TopOptions{Owner: u})) }},
		"History":         {"vit", func(u string, i item) error { return errOf(c.History(ctx, u, i, likectl.HistoryOptions{})) }},
		"SetItem":         {"vit", func(u string, i item) error { return c.SetItem(ctx, i, likectl.ItemSettings{Owner: u, State: "live"}) }},
		"RemoveTopic":     {"it", func(_ string, i item) error { return c.RemoveTopic(ctx, i) }},
		"DeleteItem":      {"it", func(_ string, i item) error { return c.DeleteItem(ctx, i) }},
		"Erase":           {"u", func(u string, _ item) error { return errOf(c.Erase(ctx, u)) }},
		"SignToken":       {"u", func(u string, _ item) error { return errOf(c.SignToken(u, time.Hour)) }},
		"Changes":         {"", func(string, item) error { return firstError(c.Changes(ctx, "")) }},
		"FilteredChanges": {"", func(string, item) error { return firstError(c.FilteredChanges(ctx, "", likectl.ChangeFilter{})) }},

		"Feed":       {"vt", func(u string, i item) error { return errOf(c.Feed(ctx, u, []item{i}, likectl.FeedOptions{Likers: 1})) }},
		"Share":      {"uit", func(u string, i item) error { return errOf(c.Share(ctx, u, i, likectl.ShareOptions{})) }},
		"LikersPage": {"vit", func(u string, i item) error { return errOf(c.LikersPage(ctx, u, i, likectl.ListOptions{})) }},
		"Liked":      {"u", func(u string, i item) error { return firstError(c.Liked(ctx, u, i.Type, likectl.ListOptions{})) }},
		"LikedPage":  {"u", func(u string, i item) error { return errOf(c.LikedPage(ctx, u, i.Type, likectl.ListOptions{})) }},
		"Totals":     {"u", func(u string, _ item) error { return errOf(c.Totals(ctx, u)) }},
		"SetLikes":   {"uit", func(u string, i item) error { return errOf(c.SetLikes(ctx, []likectl.LikeOp{{User: u, Item: i}})) }},
		"SetItems":   {"it", func(_ string, i item) error { return errOf(c.SetItems(ctx, []likectl.ItemOp{{Item: i}})) }},
		"SetBlocks":  {"uit", func(u string, i item) error { return errOf(c.SetBlocks(ctx, []likectl.BlockOp{{Item: i, Blocked: u}})) }},
		"SetFollows": {"u", func(u string, _ item) error {
			return errOf(c.SetFollows(ctx, []likectl.FollowOp{{Follower: u, Followee: "zed"}}))
		}},
		"FollowedLikers": {"vt", func(u string, i item) error {
			return errOf(c.FollowedLikers(ctx, u, i.Type, []string{i.ID}, likectl.FollowedOptions{}))
		}},
	}
	for name, relate := range map[string]func(context.Context, string, string) error{"Block": c.Block, "Unblock": c.Unblock, "Follow": c.Follow, "Unfollow": c.Unfollow} {
		calls[name] = call{"u", func(u string, _ item) error { return relate(ctx, u, "zed") }}
		calls[name+" other"] = call{"u", func(u string, _ item) error { return relate(ctx, "zed", u) }}
	}
	return calls
}

func TestTheTableHasEveryCall(t *testing.T) {
	names := slices.AppendSeq([]string{"Close", "TokenHandler"}, maps.Keys(everyCall(t.Context(), nil)))
	for method := range reflect.TypeFor[*likectl.Client]().Methods() {
		require.Contains(t, names, method.Name)
	}
}

func (s suite) misuses(ctx context.Context) {
	long := strings.Repeat("x", 5000)
	for name, c := range everyCall(ctx, s.c) {
		for _, m := range []struct{ of, user, kind, id, says string }{
			{"u", "", "post", "7", ""},
			{"uv", "\xff", "post", "7", ""},
			{"uv", "a\x00b", "post", "7", ""},
			{"uv", long, "post", "7", ""},
			{"i", "ann", "post", "", ""},
			{"i", "ann", "post", "\xff", ""},
			{"i", "ann", "post", long, ""},
			{"t", "ann", "", "7", ""},
			{"t", "ann", "song", "7", "comment"},
		} {
			if strings.ContainsAny(c.takes, m.of) {
				err := c.do(m.user, likectl.Item{Type: m.kind, ID: m.id})
				s.ErrorIs(err, likectl.ErrInvalid, "%s with %.20q", name, []string{m.user, m.kind, m.id})
				s.ErrorContains(err, m.says, name)
			}
		}
	}
}

func (s suite) signedOut(ctx context.Context) {
	s.NoError(s.c.SetItem(ctx, s.item, likectl.ItemSettings{Owner: "ann", Visibility: "private"}))
	calls := everyCall(ctx, s.c)
	s.ErrorIs(calls["Likers"].do("", s.item), likectl.ErrHidden)
	for _, name := range []string{"View", "Views", "Reactions", "History"} {
		s.ErrorIs(calls[name].do("", s.item), likectl.ErrNotFound, name)
	}
	s.Zero(s.seenBy(ctx, "ann").Counts["views"])
}

func TestVisitorsShareNoLimitOfViews(t *testing.T) {
	t.Parallel()
	ctx, s := t.Context(), suite{Assertions: require.New(t), item: post}
	s.c = open(t, likesqlite.Folder(t.TempDir()), options).Client
	const views = 700 // the limit of one address is 600 a minute
	for range views {
		s.NoError(s.c.View(ctx, "", post))
	}
	s.EqualValues(views, s.seenBy(ctx, "").Counts["views"])
	s.item.ID = "private"
	s.signedOut(ctx)
}

func TestErrorsKeepTheStatusOfAProxy(t *testing.T) {
	t.Setenv("LIKECTL_SECRET", hex.EncodeToString(secret))
	ctx, handler := t.Context(), open(t, likesqlite.Folder(t.TempDir()), options).Handler("/", nil)
	var denying atomic.Bool
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if denying.Load() {
			http.Error(w, "<html>Forbidden</html>", http.StatusForbidden)
			return
		}
		handler.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	c, err := likectl.Dial(ctx, proxy.URL, likectl.Options{})
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, errOf(c.Like(ctx, "ann", post)), "both ends have the secret of the environment")

	denying.Store(true)
	calls := everyCall(ctx, c)
	delete(calls, "SignToken")
	calls["Dial"] = call{"", func(string, likectl.Item) error { return errOf(likectl.Dial(ctx, proxy.URL, likectl.Options{})) }}
	for name, c := range calls {
		err := c.do("ann", post)
		var response *likectl.Error
		require.ErrorAs(t, err, &response, name)
		require.Equal(t, http.StatusForbidden, response.Status, name)
		require.ErrorIs(t, err, likectl.ErrUnauthorized, name)
		require.NotErrorIs(t, err, likectl.ErrUnavailable, name)
	}
}

func TestTheServerConfigHasEveryOption(t *testing.T) {
	o, data := options, t.TempDir()
	o.ItemTypes, o.IntegerIDs, o.OwnerLikers, o.RefuseOwn = map[string]int{"song": 4}, true, []string{"saves", "❤️"}, []string{"likes"}
	o.Registered = true
	o.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	file := filepath.Join(t.TempDir(), "server.yaml")
	require.NoError(t, os.WriteFile(file, []byte(open(t, likesqlite.Folder(data), o).ServerConfig("https://example.com")), 0o600))
	got, err := config.Load(file, nil)
	require.NoError(t, err)

	require.NoError(t, os.WriteFile(file, []byte(`{embedded: true, data: "`+data+`", items: {types: {song: 4}, registered: true, refuse_own: [likes]},
		counters: {upvote: {id: 10, kind: set, group: vote, weight: 1}, downvote: {id: 11, kind: set, group: vote, weight: -1}, "❤️": {id: 12, kind: set}},
		likers: {everyone: [upvote], owner: [saves, "❤️"]}, changes: {enabled: true}, top: {enabled: true, private_owners: true}, erase: {api: true},
		limits: {trusted_proxies: [10.0.0.0/8]}, http: {cors: {origins: ["https://example.com"]}}}`), 0o600))
	want, err := config.Load(file, nil)
	require.NoError(t, err)
	require.EqualExportedValues(t, want, got)
}
