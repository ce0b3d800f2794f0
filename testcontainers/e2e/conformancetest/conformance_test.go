package conformancetest

import (
	"context"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likepgx"
	"likectl/pkg/likectl/likesqlite"
)

func TestConformance(t *testing.T) {
	t.Run("Dial", func(t *testing.T) {
		c, server := serve(t, t.TempDir())
		conform(t, c, server.URL)
	})
	t.Run("SQLite", func(t *testing.T) {
		s := open(t, likesqlite.Folder(t.TempDir()), options)
		conform(t, s.Client, mount(t, s))
	})
	t.Run("pool", func(t *testing.T) {
		pool := migratedPool(t)
		s := open(t, likepgx.Pool(pool, "likectl", secret), options)
		conform(t, s.Client, mount(t, s))
		var changed []string
		const query = `select array(select name from pg_settings where
			case name when 'transaction_isolation' then setting <> 'serializable' else source = 'session' and setting <> reset_val end)`
		require.NoError(t, pool.QueryRow(t.Context(), query).Scan(&changed))
		require.Empty(t, changed, "settings left in the caller's session")
		require.NoError(t, s.Close(t.Context()))
		_, err := pool.Exec(t.Context(), "select own from edges")
		require.NoError(t, err)
	})
}

// mount serves s under a mux whose sign-in believes the query, and returns the API's address.
func mount(t *testing.T, s *inprocess.Service) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle("/likes/", s.Handler("/likes", func(r *http.Request) string { return r.URL.Query().Get("user") }))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL + "/likes"
}

// suite is one test's use of a client, on an item of its own.
type suite struct {
	*require.Assertions
	c    *likectl.Client
	url  string
	item likectl.Item
}

func conform(t *testing.T, c *likectl.Client, url string) {
	for name, test := range map[string]func(suite, context.Context){
		"reactions": suite.reactions, "visibility": suite.visibility, "likers": suite.likers, "changes": suite.changes,
		"top": suite.top, "erase": suite.erase, "tokens": suite.tokens, "mistakes": suite.mistakes,
		"misuses": suite.misuses, "signed out": suite.signedOut,
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			test(suite{require.New(t), c, url, likectl.Item{Type: "post", ID: "https://example.com/ü?a=1,2&" + name}}, ctx)
		})
	}
}

func (s suite) count(r likectl.Result, err error) int {
	s.NoError(err)
	s.True(r.HasCount)
	return int(r.Count)
}

func (s suite) seenBy(ctx context.Context, viewer string, counters ...string) likectl.Reactions {
	page, err := s.c.Reactions(ctx, viewer, []likectl.Item{{Type: "post", ID: "unknown"}, s.item}, counters...)
	s.NoError(err)
	s.NoError(page[0].Err)
	return page[1]
}

func errOf[T any](_ T, err error) error { return err }

func users(likers iter.Seq2[likectl.Liker, error]) (all []string, err error) {
	for liker, err := range likers {
		if err != nil {
			return all, err
		}
		all = append(all, liker.User)
	}
	return all, nil
}

func (s suite) reactions(ctx context.Context) {
	s.Equal(1, s.count(s.c.Like(ctx, "ann", s.item)))
	s.Equal(1, s.count(s.c.Like(ctx, "ann", s.item)))
	s.Equal(2, s.count(s.c.Like(ctx, "bob", s.item)))
	s.Equal(1, s.count(s.c.Unlike(ctx, "ann", s.item)))
	for _, counter := range []string{"upvote", "downvote", "❤️", "saves"} {
		s.Equal(1, s.count(s.c.React(ctx, "ann", s.item, counter)))
	}
	s.Zero(s.count(s.c.Unreact(ctx, "ann", s.item, "saves")))
	s.NoError(s.c.View(ctx, "", s.item))
	s.Equal(likectl.Reactions{
		Item:   s.item,
		Counts: map[string]int64{"likes": 1, "views": 1, "\u2764": 1, "upvote": 0, "downvote": 1, "vote": -1},
		Mine:   map[string]bool{"\u2764": true, "downvote": true},
	}, s.seenBy(ctx, "ann", "likes", "views", "\u2764", "vote"))
	s.EqualValues(1, s.seenBy(ctx, "").Counts["❤️"])
}

func (s suite) visibility(ctx context.Context) {
	s.NoError(s.c.SetItem(ctx, s.item, likectl.ItemSettings{Owner: "cy", Visibility: "followers"}))
	s.ErrorIs(s.seenBy(ctx, "").Err, likectl.ErrNotFound)
	s.ErrorIs(errOf(s.c.Like(ctx, "dee", s.item)), likectl.ErrNotFound)
	s.NoError(s.c.Follow(ctx, "dee", "cy"))
	s.Equal(1, s.count(s.c.Like(ctx, "dee", s.item)))
	s.NoError(s.c.Block(ctx, "cy", "dee"))
	s.ErrorIs(s.seenBy(ctx, "dee").Err, likectl.ErrNotFound)
	s.NoError(s.c.Unblock(ctx, "cy", "dee"))
	s.NoError(s.c.SetItem(ctx, s.item, likectl.ItemSettings{Locked: new(true)}))
	s.True(s.seenBy(ctx, "dee").Locked)
	s.ErrorIs(errOf(s.c.Like(ctx, "cy", s.item)), likectl.ErrInvalid)
	s.NoError(s.c.SetItem(ctx, s.item, likectl.ItemSettings{Counts: "hidden", Locked: new(false)}))
	s.Equal(likectl.Reactions{Item: s.item, Counts: map[string]int64{}, Mine: map[string]bool{"likes": true}}, s.seenBy(ctx, "dee"))
	result, err := s.c.Like(ctx, "dee", s.item)
	s.NoError(err)
	s.Zero(result)
	s.NoError(s.c.Unfollow(ctx, "dee", "cy"))
	s.ErrorIs(s.seenBy(ctx, "dee").Err, likectl.ErrNotFound)
	s.EqualValues(1, s.seenBy(ctx, "cy").Counts["likes"])
	s.NoError(s.c.DeleteItem(ctx, s.item))
	s.ErrorIs(s.seenBy(ctx, "cy").Err, likectl.ErrNotFound)
}

func (s suite) likers(ctx context.Context) {
	fans := make([]string, 110) // more than a page
	var liking sync.WaitGroup
	for i := range fans {
		fans[i] = "fan" + strconv.Itoa(i)
		liking.Go(func() { _, _ = s.c.Like(ctx, fans[i], s.item) }) // the list shows a failure
	}
	liking.Wait()
	s.Equal(111, s.count(s.c.Like(ctx, "last", s.item)))
	got, err := users(s.c.Likers(ctx, "ann", s.item, likectl.ListOptions{Latest: true}))
	s.NoError(err)
	s.ElementsMatch(fans, got[1:])
	s.ErrorIs(errOf(users(s.c.Likers(ctx, "", s.item, likectl.ListOptions{}))), likectl.ErrHidden)

	saves := likectl.ListOptions{Counter: "saves"}
	s.count(s.c.React(ctx, "bob", s.item, "saves"))
	s.ErrorIs(errOf(users(s.c.Likers(ctx, "ann", s.item, saves))), likectl.ErrHidden)
	got, err = users(s.c.AllLikers(ctx, s.item, saves))
	s.NoError(err)
	s.Equal([]string{"bob"}, got)
}

func (s suite) changes(ctx context.Context) {
	next := func(cursor string) (likectl.Change, string) {
		for batch, err := range s.c.FilteredChanges(ctx, cursor, likectl.ChangeFilter{Counters: []string{"likes"}, Causes: []string{"request"}}) {
			s.NoError(err)
			if i := slices.IndexFunc(batch.Changes, func(c likectl.Change) bool { return c.ItemID == s.item.ID }); i >= 0 {
				return batch.Changes[i], batch.Cursor
			}
		}
		return likectl.Change{}, ""
	}
	s.NoError(s.c.SetItem(ctx, s.item, likectl.ItemSettings{Owner: "ann"}))
	s.count(s.c.React(ctx, "eve", s.item, "saves"))
	s.count(s.c.Like(ctx, "bob", s.item))
	c, cursor := next("")
	s.True(c.First)
	s.Equal([]any{"bob", "like", "ann", "request", new(int64(1))}, []any{c.User, c.Action, c.Owner, c.Cause, c.Count})
	s.count(s.c.Unlike(ctx, "bob", s.item))
	c, _ = next(cursor)
	s.Equal("unlike", c.Action)

	var failures []error
	for _, err := range s.c.Changes(ctx, "no cursor") {
		failures = append(failures, err)
	}
	s.Len(failures, 1)
	s.ErrorIs(failures[0], likectl.ErrInvalid)
}

func (s suite) top(ctx context.Context) {
	reel, trending := likectl.Item{Type: "reel", ID: "own"}, likectl.TopOptions{Counter: "❤️", Window: "24h", Trending: true, Limit: 3}
	s.NoError(s.c.SetItem(ctx, reel, likectl.ItemSettings{Owner: "ann", Visibility: "private", Topic: "a&b"}))
	trending.Owner, trending.Topic = "ann", "a&b"
	s.count(s.c.React(ctx, "ann", reel, "❤️"))
	s.Eventually(func() bool {
		list, _ := s.c.Top(ctx, "ann", "reel", trending)
		return slices.Equal(list, []likectl.Ranked{{Item: reel, Count: 1}})
	}, time.Minute, 50*time.Millisecond)
	s.ErrorContains(errOf(s.c.Top(ctx, "", "reel", trending)), "403 forbidden", "a visitor gets no owner's list")
	list, err := s.c.Top(ctx, "bob", "reel", trending)
	s.NoError(err)
	s.Empty(list)

	s.Eventually(func() bool {
		days, err := s.c.History(ctx, "ann", reel, likectl.HistoryOptions{Counter: "❤️", Days: 2})
		return err == nil && days[0].Count+days[1].Count == 1
	}, time.Minute, 50*time.Millisecond)
	_, err = s.c.History(ctx, "", reel, likectl.HistoryOptions{})
	s.ErrorIs(err, likectl.ErrNotFound)
	s.NoError(s.c.RemoveTopic(ctx, reel))
	list, err = s.c.Top(ctx, "ann", "reel", trending)
	s.NoError(err)
	s.Empty(list)
}

func (s suite) erase(ctx context.Context) {
	for _, user := range []string{"auth0|e/ve ?", ".."} {
		s.count(s.c.Like(ctx, user, s.item))
		receipt, err := s.c.Erase(ctx, user)
		s.NoError(err)
		s.Contains(string(receipt), "signature")
		s.Equal(map[string]int64{"likes": 0}, s.seenBy(ctx, "", "likes").Counts)
		s.ErrorIs(errOf(s.c.Like(ctx, user, s.item)), likectl.ErrErased)
	}
}

func (s suite) tokens(ctx context.Context) {
	token, err := s.c.SignToken("flo", time.Hour)
	s.NoError(err)
	status, _ := fetch(s.Assertions, http.MethodPost, s.url+"/v1/like", token, `{"item_type":"post","item_id":"`+s.item.ID+`"}`)
	s.Equal(http.StatusOK, status)
	s.True(s.seenBy(ctx, "flo").Mine["likes"])
	status, _ = fetch(s.Assertions, http.MethodDelete, s.url+"/v1/users/ann", token, "")
	s.Equal(http.StatusForbidden, status)

	stranger, err := likectl.Dial(ctx, s.url, likectl.Options{Secret: []byte(strings.Repeat("x", 32))})
	s.NoError(err)
	defer stranger.Close()
	s.ErrorIs(errOf(stranger.Like(ctx, "flo", s.item)), likectl.ErrUnauthorized)
}

func (s suite) mistakes(ctx context.Context) {
	for i, err := range []error{
		errOf(s.c.React(ctx, "ann", s.item, "claps")),
		errOf(s.c.Reactions(ctx, "ann", slices.Repeat([]likectl.Item{s.item}, 501))),
		s.c.SetItem(ctx, s.item, likectl.ItemSettings{Visibility: "secret"}),
		errOf(likectl.Dial(ctx, s.url, likectl.Options{})),
	} {
		s.ErrorIs(err, likectl.ErrInvalid, i)
	}
	s.Equal(map[string]int64{"likes": 0}, s.seenBy(ctx, "", "likes").Counts)
}
