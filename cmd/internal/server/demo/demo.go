// Package demo is the page of `likectl serve --demo`.
package demo

import (
	"cmp"
	_ "embed" // the page
	"html/template"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/config"
	"likectl/pkg/ids"
)

//go:embed demo.html
var source string

var page = template.Must(template.New("demo").Parse(source))

const (
	visitors = 1_000_000
	// firstID is the base of the demo's integer ids. It is very large, to avoid collisions with real ids. demo.html knows it too.
	firstID = 9_100_000_000_000_000_000
)

// Page serves a web page of posts with like buttons. It issues API tokens without a login, but only for demo users.
type Page struct {
	Tier         int
	Architecture string
	Text         ids.Text
	ItemType     string
	Counters     config.Counters
	Tokens       *auth.Authority
	Activity     *Activity
}

type post struct{ ID, Title, Text string }

func (p Page) id(kind ids.Kind, text string, n int) string {
	if p.Text.Of(kind) {
		return text
	}
	return strconv.FormatInt(firstID+int64(n), 10)
}

// ServeHTTP implements [http.Handler].
func (p Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Del("Access-Control-Allow-Origin") // no other page may read the token
	h.Set("Cache-Control", "no-store")
	if cmp.Or(r.Header.Get("X-Forwarded-For"), r.Header.Get("X-Real-Ip"), r.Header.Get("Forwarded")) != "" {
		http.Error(w, "the demo is not served through a proxy", http.StatusForbidden)
		return
	}
	if r.URL.Query().Has("changes") {
		p.Activity.serveChanges(w, r, p.posts())
		return
	}

	// Redirect a client without a valid visitor number to a random one.
	visitor, err := strconv.Atoi(r.URL.Query().Get("visitor"))
	if err != nil || visitor < 1 || visitor > visitors {
		h.Set("Location", "?visitor="+strconv.Itoa(1+rand.IntN(visitors))) //nolint:gosec // the visitor number is not a secret
		w.WriteHeader(http.StatusFound)
		return
	}

	user := p.id(ids.Users, "demo-visitor-"+strconv.Itoa(visitor), visitor)
	_ = p.Activity.introduce(r.Context(), user) // ignore errors, so that the page also works during an outage
	token, err := p.Tokens.MintText(user, auth.User, 24*time.Hour)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}

	h.Set("Content-Type", "text/html; charset=utf-8")
	data := map[string]any{
		"Tier": p.Tier, "Architecture": p.Architecture, "Token": token, "Visitor": visitor, "User": user,
		"Type": p.ItemType, "Posts": p.posts(),
	}
	data["Buttons"], data["Score"] = buttons(p.Counters)
	_ = page.Execute(w, data) // the client may be gone
}

func (p Page) posts() []post {
	return []post{
		{p.id(ids.Items, "https://example.com/demo/live?a=1,2", 1), "Counts are live", "Like this in one window and watch the other."},
		{p.id(ids.Items, "demo-rapid-clicks", 2), "Click as fast as you can", "The button responds at once, and the count ends up right."},
		{p.id(ids.Items, "<img src=x onerror=alert(1)>", 3), "No mouse needed", "Tab to a button and press Space or Enter."},
	}
}
