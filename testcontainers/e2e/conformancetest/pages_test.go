package conformancetest

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/likesqlite"
)

// TestThePagesOfAnApplication runs each test on an empty service, because totals and lists cover all of a user's items.
func TestThePagesOfAnApplication(t *testing.T) {
	for name, test := range map[string]func(suite, context.Context){
		"feed": suite.feed, "followed likers": suite.followedLikers, "liked": suite.liked, "totals": suite.totals,
		"shares": suite.shares, "batch of likes": suite.batchOfLikes, "other batches": suite.otherBatches,
	} {
		t.Run(name+" in process", func(t *testing.T) {
			c := open(t, likesqlite.Folder(t.TempDir()), options).Client
			test(suite{Assertions: require.New(t), c: c, item: postNamed("a")}, t.Context())
		})
		t.Run(name+" on a server", func(t *testing.T) {
			c, _ := serve(t, t.TempDir())
			test(suite{Assertions: require.New(t), c: c, item: postNamed("a")}, t.Context())
		})
	}
}

// postNamed returns a post whose id needs escaping.
func postNamed(name any) likectl.Item {
	return likectl.Item{Type: "post", ID: fmt.Sprint("/ü?a=1,2&", name)}
}

// likeInTurn makes the last user the latest liker.
func (s suite) likeInTurn(ctx context.Context, item likectl.Item, users ...string) {
	for _, user := range users {
		s.NoError(errOf(s.c.Like(ctx, user, item)))
	}
}

// latestLikers returns the two latest likers of each item.
func (s suite) latestLikers(ctx context.Context, viewer string, items ...likectl.Item) [][]string {
	page, err := s.c.Feed(ctx, viewer, items, likectl.FeedOptions{Likers: 2})
	s.NoError(err)
	likers := make([][]string, len(page))
	for i, r := range page {
		s.False(r.LikersUnknown)
		likers[i] = r.Likers
	}
	return likers
}

func (s suite) likedByAnn(ctx context.Context, itemType string, o likectl.ListOptions) (items []likectl.Item, next string) {
	page, err := s.c.LikedPage(ctx, "ann", itemType, o)
	s.NoError(err)
	for _, liked := range page.Entries {
		s.NotZero(liked.At)
		items = append(items, liked.Item)
	}
	return items, page.Next
}

func (s suite) feed(ctx context.Context) {
	private, hidden := postNamed("private"), postNamed("hidden")
	items := []likectl.Item{s.item, private, hidden, postNamed("new")}
	for _, item := range items[:3] {
		s.likeInTurn(ctx, item, "cy", "bo", "ann")
	}
	s.NoError(s.c.SetItem(ctx, private, likectl.ItemSettings{Owner: "owner", Visibility: "private"}))
	s.NoError(s.c.SetItem(ctx, hidden, likectl.ItemSettings{Owner: "owner", Counts: "hidden"}))
	s.NoError(s.c.Block(ctx, "ann", "eve"))

	s.Equal([][]string{{"ann", "bo"}, {"ann", "bo"}, {"ann", "bo"}, {}}, s.latestLikers(ctx, "owner", items...))
	s.Equal([][]string{{"bo", "cy"}, nil, nil, {}}, s.latestLikers(ctx, "eve", items...))
	s.Equal([][]string{nil, nil, nil, nil}, s.latestLikers(ctx, "", items...))
	s.Nil(s.seenBy(ctx, "owner").Likers)
	s.ErrorIs(errOf(s.c.Feed(ctx, "owner", items, likectl.FeedOptions{Likers: 4})), likectl.ErrInvalid)
}

func (s suite) followedLikers(ctx context.Context) {
	hidden := postNamed("hidden")
	s.likeInTurn(ctx, s.item, "ann", "bo")
	s.likeInTurn(ctx, hidden, "ann")
	s.NoError(s.c.SetItem(ctx, hidden, likectl.ItemSettings{Owner: "owner", Counts: "hidden"}))
	s.NoError(s.c.Follow(ctx, "cy", "ann"))

	ids := []string{hidden.ID, s.item.ID}
	followed, err := s.c.FollowedLikers(ctx, "cy", "post", ids, likectl.FollowedOptions{})
	s.NoError(err)
	s.Equal(map[string][]string{s.item.ID: {"ann"}, hidden.ID: {}}, followed.Likers)

	followed, err = s.c.FollowedLikers(ctx, "", "post", ids, likectl.FollowedOptions{})
	s.NoError(err)
	s.Zero(followed)
}

func (s suite) liked(ctx context.Context) {
	reel, private := likectl.Item{Type: "reel", ID: "cats"}, postNamed("private")
	for _, item := range []likectl.Item{postNamed(2), postNamed(1), reel, private, postNamed(3)} {
		s.likeInTurn(ctx, item, "ann")
	}
	s.NoError(s.c.SetItem(ctx, private, likectl.ItemSettings{Owner: "owner", Visibility: "private"}))
	s.count(s.c.React(ctx, "ann", s.item, "saves"))

	o := likectl.ListOptions{Latest: true, Limit: 2}
	items, next := s.likedByAnn(ctx, "", o)
	s.Equal([]likectl.Item{postNamed(3), reel}, items)
	s.NotEmpty(next)

	items, o.Cursor = s.likedByAnn(ctx, "post", o)
	s.Equal([]likectl.Item{postNamed(3), postNamed(1)}, items)
	items, next = s.likedByAnn(ctx, "post", o)
	s.Equal([]likectl.Item{postNamed(2)}, items)
	s.Empty(next)

	items, _ = s.likedByAnn(ctx, "", likectl.ListOptions{Counter: "saves"})
	s.Equal([]likectl.Item{s.item}, items)
	s.ErrorIs(firstError(s.c.Liked(ctx, "ann", "", likectl.ListOptions{Limit: -1})), likectl.ErrInvalid)
}

func (s suite) totals(ctx context.Context) {
	hidden := postNamed("hidden")
	for _, user := range []string{"auth0|a/b?c", ".."} {
		s.NoError(s.c.SetItem(ctx, s.item, likectl.ItemSettings{Owner: user}))
		s.NoError(s.c.SetItem(ctx, hidden, likectl.ItemSettings{Owner: user, Counts: "hidden"}))
		s.likeInTurn(ctx, s.item, "ann", "bo", "cy")
		s.likeInTurn(ctx, hidden, "ann", "bo")
		s.likeInTurn(ctx, postNamed("other"), user)

		totals, err := s.c.Totals(ctx, user)
		s.NoError(err)
		s.Equal([]int64{1, 3, 2}, []int64{totals.Given["likes"], totals.Received["likes"], totals.ReceivedHidden["likes"]})
	}
}

func (s suite) shares(ctx context.Context) {
	once := likectl.ShareOptions{EventID: likectl.NewEventID()}
	s.Equal(1, s.count(s.c.Share(ctx, "ann", s.item, once)))
	s.Equal(1, s.count(s.c.Share(ctx, "ann", s.item, once)))
	s.Equal(2, s.count(s.c.Share(ctx, "ann", s.item, likectl.ShareOptions{})))

	s.NoError(s.c.SetItem(ctx, s.item, likectl.ItemSettings{Owner: "owner", Visibility: "private"}))
	s.ErrorIs(errOf(s.c.Share(ctx, "ann", s.item, likectl.ShareOptions{})), likectl.ErrNotFound)
	s.ErrorIs(errOf(s.c.Share(ctx, "", s.item, likectl.ShareOptions{})), likectl.ErrInvalid)
	s.EqualValues(2, s.seenBy(ctx, "owner").Counts["shares"])
}

func (s suite) batchOfLikes(ctx context.Context) {
	private, hidden, locked := postNamed("private"), postNamed("hidden"), postNamed("locked")
	s.NoError(errOf(s.c.SetItems(ctx, []likectl.ItemOp{
		{Item: private, Settings: likectl.ItemSettings{Owner: "owner", Visibility: "private"}},
		{Item: hidden, Settings: likectl.ItemSettings{Owner: "owner", Counts: "hidden"}},
		{Item: locked, Settings: likectl.ItemSettings{Locked: new(true)}},
	})))
	s.likeInTurn(ctx, s.item, "bo", "gone")
	s.NoError(errOf(s.c.Erase(ctx, "gone")))

	outcomes, err := s.c.SetLikes(ctx, []likectl.LikeOp{
		{User: "ann", Item: s.item, Counter: "saves"},
		{User: "bo", Item: s.item, Remove: true},
		{User: "ann", Item: hidden},
		{User: "ann", Item: private},
		{User: "ann", Item: locked},
		{User: "gone", Item: s.item},
	})
	s.NoError(err)
	s.Equal([]likectl.Outcome{{Result: likectl.Result{Count: 1, HasCount: true}}, {Result: likectl.Result{HasCount: true}}, {}}, outcomes[:3])
	s.ErrorIs(outcomes[3].Err, likectl.ErrNotFound)
	s.ErrorIs(outcomes[4].Err, likectl.ErrInvalid)
	s.ErrorIs(outcomes[5].Err, likectl.ErrErased)

	s.ErrorIs(errOf(s.c.SetLikes(ctx, []likectl.LikeOp{{User: "ann", Item: s.item}, {User: "\xff", Item: s.item}})), likectl.ErrInvalid)
	s.Zero(s.seenBy(ctx, "").Counts["likes"])
	s.NoError(errOf(s.c.SetLikes(ctx, nil)))
}

func (s suite) otherBatches(ctx context.Context) {
	stored := func(result likectl.Stored, err error) likectl.Stored {
		s.NoError(err)
		return result
	}
	viewers := func() []string {
		return slices.DeleteFunc([]string{"ann", "bo", "cy"}, func(user string) bool { return s.seenBy(ctx, user).Err != nil })
	}
	s.likeInTurn(ctx, s.item, "gone")
	s.NoError(errOf(s.c.Erase(ctx, "gone")))

	settings := likectl.ItemSettings{Owner: "owner", Visibility: "followers"}
	s.Equal(1, stored(s.c.SetItems(ctx, []likectl.ItemOp{{Item: s.item, Settings: settings}})).Changed)
	s.Empty(viewers())

	var follows []likectl.FollowOp
	for _, user := range []string{"ann", "gone", "bo", "cy"} {
		follows = append(follows, likectl.FollowOp{Follower: user, Followee: "owner"})
	}
	s.Equal(likectl.Stored{Changed: 3, Erased: []int{1}}, stored(s.c.SetFollows(ctx, follows)))
	stored(s.c.SetBlocks(ctx, []likectl.BlockOp{{Blocker: "owner", Blocked: "ann"}, {Item: s.item, Blocked: "bo"}}))
	s.Equal([]string{"cy"}, viewers())

	stored(s.c.SetBlocks(ctx, []likectl.BlockOp{{Item: s.item, Blocked: "bo", Remove: true}}))
	stored(s.c.SetFollows(ctx, []likectl.FollowOp{{Follower: "cy", Followee: "owner", Remove: true}}))
	s.Equal([]string{"bo"}, viewers())
	s.Zero(stored(s.c.SetFollows(ctx, nil)))
}

func TestAListTakesFewRequestsAndEndsAtItsLimit(t *testing.T) {
	t.Parallel()
	ctx, item := t.Context(), postNamed("popular")
	var mu sync.Mutex
	var limits []string
	c := dialThrough(t, serveTier(t, 1, nil), func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		mu.Lock()
		limits = append(limits, r.URL.Query()["limit"]...)
		mu.Unlock()
		next.ServeHTTP(w, r)
	})
	requested := func() []string {
		mu.Lock()
		defer mu.Unlock()
		all := limits
		limits = nil
		return all
	}
	ops := make([]likectl.LikeOp, 1200)
	for i := range ops {
		ops[i] = likectl.LikeOp{User: fmt.Sprint("fan", i), Item: item}
	}
	for batch := range slices.Chunk(ops, 1000) {
		require.NoError(t, errOf(c.SetLikes(ctx, batch)))
	}

	all, err := users(c.Likers(ctx, "ann", item, likectl.ListOptions{}))
	require.NoError(t, err)
	require.Len(t, all, len(ops))
	require.Equal(t, []string{"100", "1000", "1000"}, requested())

	some, err := users(c.AllLikers(ctx, item, likectl.ListOptions{Limit: 3}))
	require.NoError(t, err)
	require.Equal(t, all[:3], some)
	require.Equal(t, []string{"3"}, requested())

	page, err := c.LikersPage(ctx, "ann", item, likectl.ListOptions{Limit: 1050})
	require.NoError(t, err)
	require.Len(t, page.Entries, 1050)
	require.Equal(t, []string{"1000", "50"}, requested())

	rest, err := users(c.Likers(ctx, "ann", item, likectl.ListOptions{Cursor: page.Next}))
	require.NoError(t, err)
	require.Equal(t, all[1050:], rest)

	page, err = c.LikersPage(ctx, "ann", item, likectl.ListOptions{})
	require.NoError(t, err)
	require.Len(t, page.Entries, 100)
}

func TestFeedsAndListsIncludeTheClientsOwnLikes(t *testing.T) {
	for tier := 2; tier <= 4; tier++ {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			t.Parallel()
			ctx, server := t.Context(), serveTier(t, tier, []string{"LIKECTL_HTTP_MIN_VERSION_WAIT=4s"})
			s := suite{Assertions: require.New(t), c: dial(t, server.URL)}
			for try := range 10 {
				item := postNamed(try)
				s.latestLikers(ctx, "ann", item) // which the caches now hold
				s.likeInTurn(ctx, item, "ann")
				items, _ := s.likedByAnn(ctx, "post", likectl.ListOptions{Latest: true})
				s.Equal([]likectl.Item{item}, items)

				s.likeInTurn(ctx, item, "bo")
				s.NoError(errOf(s.c.Unlike(ctx, "ann", item)))
				s.Equal([][]string{{"bo"}}, s.latestLikers(ctx, "ann", item))
			}
		})
	}
}

// The server has no aggregator, so only a read with the token counts the like, and only one without it gets likers.
func TestLikersThatFailWithTokensAreReadWithoutAndTheCountsStay(t *testing.T) {
	t.Parallel()
	ctx, item := t.Context(), postNamed("a")
	c := dial(t, serveTier(t, 3, nil, "--roles", "api").URL)
	require.NoError(t, errOf(c.Like(ctx, "ann", item)))

	page, err := c.Feed(ctx, "ann", []likectl.Item{item}, likectl.FeedOptions{Counters: []string{"likes"}, Likers: 2})
	require.NoError(t, err)
	want := likectl.Reactions{Item: item, Counts: map[string]int64{"likes": 1}, Mine: map[string]bool{"likes": true}, Likers: []string{}}
	require.Equal(t, want, page[0])
}
