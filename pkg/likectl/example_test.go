package likectl_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likesqlite"
)

var (
	ctx    = context.Background()
	post   = likectl.Item{Type: "post", ID: "hello"}
	folder string
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// start opens an empty service in this process. A client from New has the same calls.
func start() (likes *inprocess.Service, stop func()) {
	folder = must(os.MkdirTemp("", "likes"))
	likes = must(inprocess.Open(ctx, likesqlite.Folder(folder), inprocess.Options{Changes: true, Top: true}))
	return likes, func() { check(errors.Join(likes.Close(ctx), os.RemoveAll(folder))) }
}

func signedIn(*http.Request) string { return "ann" }

func sees(likes *inprocess.Service, viewer string) bool {
	return must(likes.Reactions(ctx, viewer, []likectl.Item{post}))[0].Err == nil
}

func ExampleClient_Views() {
	likes, stop := start()
	defer stop()
	feed := []likectl.Item{post, {Type: "reel", ID: "cats"}}
	once := likectl.ViewOptions{EventID: likectl.NewEventID()}
	for range 2 { // a retry counts nothing twice
		viewed := must(likes.Views(ctx, "ann", feed, once))
		fmt.Println(viewed[0].Count, viewed[1].Count)
	}
	// Output:
	// 1 1
	// 1 1
}

func ExampleNew() {
	service, stop := start()
	defer stop()
	server := httptest.NewServer(service.Handler("", signedIn)) // or: likectl serve --data FOLDER
	defer server.Close()

	secret := must(os.ReadFile(filepath.Join(folder, "secret")))
	likes := must(likectl.New(server.URL, likectl.Options{Secret: secret}))
	defer likes.Close()
	fmt.Println(must(likes.Like(ctx, "ann", post)).Count)
	// Output: 1
}

func ExampleClient_Like() {
	likes, stop := start()
	defer stop()
	fmt.Println(must(likes.Like(ctx, "ann", post)).Count)
	fmt.Println(must(likes.Like(ctx, "ann", post)).Count)
	// Output:
	// 1
	// 1
}

func ExampleClient_Unlike() {
	likes, stop := start()
	defer stop()
	must(likes.Like(ctx, "ann", post))
	fmt.Println(must(likes.Unlike(ctx, "ann", post)).Count)
	// Output: 0
}

func ExampleClient_React() {
	likes, stop := start()
	defer stop()
	fmt.Println(must(likes.React(ctx, "ann", post, "saves")).Count)
	fmt.Println(must(likes.Unreact(ctx, "ann", post, "saves")).Count)
	// Output:
	// 1
	// 0
}

func ExampleClient_Reactions() {
	likes, stop := start()
	defer stop()
	must(likes.Like(ctx, "ann", post))
	check(likes.View(ctx, "ann", post))
	for _, r := range must(likes.Reactions(ctx, "ann", []likectl.Item{post}, "likes", "views")) {
		check(r.Err)
		fmt.Println(r.Item.ID, r.Counts, r.Mine["likes"])
	}
	// Output: hello map[likes:1 views:1] true
}

func ExampleClient_Feed() {
	likes, stop := start()
	defer stop()
	for i := range 12 {
		must(likes.Like(ctx, fmt.Sprint("fan", i), post))
	}
	must(likes.Like(ctx, "Bo", post))
	must(likes.Like(ctx, "Ann", post))

	options := likectl.FeedOptions{Counters: []string{"likes"}, Likers: 2}
	for _, r := range must(likes.Feed(ctx, "cy", []likectl.Item{post}, options)) {
		others := r.Counts["likes"] - int64(len(r.Likers))
		fmt.Printf("Liked by %s and %d others\n", strings.Join(r.Likers, ", "), others)
	}
	// Output: Liked by Ann, Bo and 12 others
}

// A user's own profile shows their totals, and the posts that they have liked, two at a time.
func ExampleClient_LikedPage() {
	likes, stop := start()
	defer stop()
	for _, id := range []string{"first", "second", "third"} {
		must(likes.Like(ctx, "ann", likectl.Item{Type: "post", ID: id}))
	}

	totals := must(likes.Totals(ctx, "ann"))
	fmt.Println(totals.Given["likes"], "given,", totals.Received["likes"], "received")

	options := likectl.ListOptions{Latest: true, Limit: 2}
	page := must(likes.LikedPage(ctx, "ann", "post", options))
	fmt.Println(page.Entries[0].ID, page.Entries[1].ID)

	options.Cursor = page.Next // "load more"
	page = must(likes.LikedPage(ctx, "ann", "post", options))
	fmt.Println(page.Entries[0].ID, page.Next == "")
	// Output:
	// 3 given, 0 received
	// third second
	// first true
}

func ExampleClient_SetLikes() {
	likes, stop := start()
	defer stop()
	ops := []likectl.LikeOp{{User: "ann", Item: post}, {User: "ann", Item: post, Counter: "saves"}}
	for _, outcome := range must(likes.SetLikes(ctx, ops)) {
		fmt.Println(outcome.Count, outcome.Err)
	}
	// Output:
	// 1 <nil>
	// 1 <nil>
}

func ExampleClient_Likers() {
	likes, stop := start()
	defer stop()
	must(likes.Like(ctx, "ann", post))
	for liker, err := range likes.Likers(ctx, "bob", post, likectl.ListOptions{Latest: true}) {
		check(err)
		fmt.Println(liker.User)
	}
	// Output: ann
}

func ExampleClient_AllLikers() {
	likes, stop := start()
	defer stop()
	must(likes.React(ctx, "ann", post, "saves"))
	for liker, err := range likes.AllLikers(ctx, post, likectl.ListOptions{Counter: "saves"}) {
		check(err)
		fmt.Println(liker.User)
	}
	// Output: ann
}

func ExampleClient_Top() {
	likes, stop := start()
	defer stop()
	must(likes.Like(ctx, "ann", post))
	for range time.Tick(100 * time.Millisecond) { // the lists follow within seconds
		if top, _ := likes.Top(ctx, "", "post", likectl.TopOptions{Window: "24h"}); len(top) > 0 {
			fmt.Println(top[0].ID, top[0].Count)
			break
		}
	}
	// Output: hello 1
}

func ExampleClient_Changes() {
	likes, stop := start()
	defer stop()
	must(likes.Like(ctx, "ann", post))
	for batch, err := range likes.Changes(ctx, "") {
		check(err)
		if len(batch.Changes) > 0 { // a real reader handles them all, stores batch.Cursor and goes on
			fmt.Println(batch.Changes[0].User, batch.Changes[0].Action)
			break
		}
	}
	// Output: ann like
}

func ExampleClient_SetItem() {
	likes, stop := start()
	defer stop()
	check(likes.SetItem(ctx, post, likectl.ItemSettings{Owner: "ann", Visibility: "private"}))
	fmt.Println(sees(likes, "ann"), sees(likes, "bob"))
	check(likes.DeleteItem(ctx, post))
	fmt.Println(sees(likes, "ann"))
	// Output:
	// true false
	// false
}

func ExampleClient_Block() {
	likes, stop := start()
	defer stop()
	check(likes.SetItem(ctx, post, likectl.ItemSettings{Owner: "ann"}))
	check(likes.Block(ctx, "ann", "bob"))
	fmt.Println(sees(likes, "bob"))
	check(likes.Unblock(ctx, "ann", "bob"))
	fmt.Println(sees(likes, "bob"))
	// Output:
	// false
	// true
}

func ExampleClient_Follow() {
	likes, stop := start()
	defer stop()
	check(likes.SetItem(ctx, post, likectl.ItemSettings{Owner: "ann", Visibility: "followers"}))
	check(likes.Follow(ctx, "bob", "ann"))
	fmt.Println(sees(likes, "bob"))
	check(likes.Unfollow(ctx, "bob", "ann"))
	fmt.Println(sees(likes, "bob"))
	// Output:
	// true
	// false
}

func ExampleClient_Erase() {
	likes, stop := start()
	defer stop()
	must(likes.Erase(ctx, "ann"))
	_, err := likes.Like(ctx, "ann", post)
	fmt.Println(errors.Is(err, likectl.ErrErased))
	// Output: true
}

func ExampleClient_SignToken() {
	likes, stop := start()
	defer stop()
	r := httptest.NewRequest(http.MethodGet, "/v1/has_liked?item_type=post&item_ids=hello", nil)
	r.Header.Set("Authorization", "Bearer "+must(likes.SignToken("ann", time.Hour)))
	w := httptest.NewRecorder()
	likes.Handler("", signedIn).ServeHTTP(w, r)
	fmt.Println(w.Code)
	// Output: 200
}

func ExampleClient_TokenHandler() {
	likes, stop := start()
	defer stop()
	w := httptest.NewRecorder()
	likes.TokenHandler(signedIn).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/like-token", nil))
	fmt.Println(w.Code, w.Header().Get("Cache-Control"))
	// Output: 200 no-store
}

func ExampleVerifyWebhook() {
	receive := func(w http.ResponseWriter, r *http.Request) {
		batch, err := likectl.VerifyWebhook(r, "whsec_ExampleExampleExampleExampleExam")
		if err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		for _, c := range batch.Changes {
			fmt.Println(c.User, c.Action, c.ItemID)
		}
	}
	w := httptest.NewRecorder()
	receive(w, httptest.NewRequest(http.MethodPost, "/hooks/likes", nil)) // not signed
	fmt.Println(w.Code)
	// Output: 401
}
