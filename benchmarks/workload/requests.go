package workload

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strconv"

	"likectl/benchmarks/load"
	"likectl/pkg/ids"
)

// Target holds the host and credentials for requests.
type Target struct {
	// Host is the value of the Host header. Token is a service token. ItemType is the type of all items.
	Host, Token, ItemType string
	Naming
	// UserTokens holds each user's token, indexed by user number; index 0 is unused. If it is nil, all requests use the
	// service token.
	UserTokens []string
	// Arrivals must be set for a workload that adds items.
	Arrivals *Arrivals
	// Written, if not nil, records the items that requests write to.
	Written *Written
	// Nonce keeps the event ids of a run apart from those of other runs with the same seed.
	Nonce uint64
}

// source makes the requests of one connection.
type source struct {
	target Target
	mix    Mix
	total  float64
	pick   picker
	recent recent
	body   []byte
	user   int64   // the user who sends the current request, or 0 if it uses the service token
	liked  bool    // whether the write in flight is a like rather than an unlike
	added  int64   // the new item in flight
	viewed []int64 // the items of the views in flight
}

var _ load.Source = (*source)(nil)

// NewSource returns the request generator for one connection. The same seed and connection number always produce the
// same requests, unless the workload adds items.
func NewSource(t Target, mix Mix, of Population, seed uint64, connection int) load.Source {
	if t.Written == nil {
		t.Written = NewWritten()
	}
	s := &source{target: t, mix: mix}
	s.pick = newPicker(mix, of, t.Arrivals, rand.New(rand.NewPCG(seed, uint64(connection)+1))) //nolint:gosec // must be reproducible
	for _, w := range mix.Weights {
		s.total += w
	}
	return s
}

// Next implements [load.Source].
func (s *source) Next(b []byte) ([]byte, load.Kind) {
	kind := s.kind()
	s.user = s.pick.user()
	switch kind {
	case Feed:
		s.body = s.appendItems(s.appendUserID(append(s.body[:0], '{'), `"user_id":"`, `",`), FeedSize)
		return s.head(append(b, "POST /v1/reactions"...), s.body), kind
	case Write:
		return s.write(b), kind
	case View:
		return s.view(b), kind
	case Views:
		return s.views(b), kind
	case Batch:
		s.user = 0
		return s.batch(b), kind
	case Item:
		s.user, s.added = 0, s.target.Arrivals.Next()
		s.body = fmt.Appendf(s.item(s.body[:0], s.added), `,"owner_id":%q,"visibility":%q}`, s.target.User(s.pick.of.Owner(s.added)), Level(s.added))
		return s.head(append(b, "PUT /v1/items"...), s.body), kind
	case Count:
		b = append(b, "GET /v1/count?item_type="...)
		b = append(append(b, s.target.ItemType...), "&item_id="...)
		e := s.allowed(edge{s.user, s.pick.item()})
		s.user = e.user
		return s.head(s.target.appendEscapedItem(b, e.item, url.QueryEscape), nil), kind
	case Counts:
		s.body = s.appendItems(append(s.body[:0], '{'), page)
		return s.head(append(b, "POST /v1/counts"...), s.body), kind
	default:
		s.body = append(s.appendUserID(append(s.body[:0], '{'), `"user_id":"`, `",`), `"item_type":"`...)
		s.body = append(append(s.body, s.target.ItemType...), `","item_ids":[`...)
		for i := range page {
			s.body = append(comma(s.body, i), '"')
			s.body = append(s.target.appendEscapedItem(s.body, s.pick.item(), jsonEscapes.Replace), '"')
		}
		s.body = append(s.body, `]}`...)
		return s.head(append(b, "POST /v1/has_liked"...), s.body), Has
	}
}

// appendItems ends a JSON object with the member "items", which has n random items.
func (s *source) appendItems(b []byte, n int) []byte {
	b = append(b, `"items":[`...)
	for i := range n {
		b = append(s.item(comma(b, i), s.pick.item()), '}')
	}
	return append(b, `]}`...)
}

// kind chooses a random kind of request, according to Mix.Weights.
func (s *source) kind() load.Kind {
	x := s.pick.r.Float64() * s.total
	for k, w := range s.mix.Weights {
		if x -= w; x < 0 {
			return load.Kind(k)
		}
	}
	return Write
}

// edge draws the user and item for a write.
func (s *source) edge() (e edge, liked bool) {
	switch x := s.pick.r.Float64(); {
	case x < s.mix.Unlike:
		if e, ok := s.recent.take(s.pick.r); ok {
			return e, false
		}
	case x < s.mix.Unlike+s.mix.Repeat:
		if e, ok := s.recent.any(s.pick.r); ok {
			return e, true
		}
	}
	e = s.allowed(edge{s.pick.user(), s.pick.liked()})
	s.recent.add(e)
	s.target.Written.Like(e.item)
	return e, true
}

// allowed returns e if its user may see the item. Otherwise it replaces the user with the item's owner.
func (s *source) allowed(e edge) edge {
	if s.target.UserTokens != nil && !s.pick.of.Sees(e.user, e.item) {
		e.user = s.pick.of.Owner(e.item)
	}
	return e
}

func (s *source) write(b []byte) []byte {
	var e edge
	e, s.liked = s.edge()
	s.user = e.user
	method := "POST /v1/like"
	if !s.liked {
		method = "DELETE /v1/like"
	}
	s.body = append(s.appendUserID(s.item(s.body[:0], e.item), `,"user_id":"`, `"`), '}')
	return s.head(append(b, method...), s.body)
}

func (s *source) batch(b []byte) []byte {
	s.body = append(s.body[:0], `{"ops":[`...)
	for i := range page {
		e, liked := s.edge()
		s.body = s.item(comma(s.body, i), e.item)
		s.body = append(s.body, `,"user_id":"`...)
		s.body = append(s.target.Append(s.body, ids.Users, e.user), `","action":"`...)
		if !liked {
			s.body = append(s.body, "un"...)
		}
		s.body = append(s.body, `like"}`...)
	}
	s.body = append(s.body, `]}`...)
	return s.head(append(b, "POST /v1/likes:batch"...), s.body)
}

// appendUserID appends the user's id to b, enclosed in the two given strings. It appends nothing if requests use user tokens,
// because the token then identifies the user.
func (s *source) appendUserID(b []byte, before, after string) []byte {
	if s.target.UserTokens != nil {
		return b
	}
	return append(s.target.Append(append(b, before...), ids.Users, s.user), after...)
}

// item appends a JSON object with an item's id and type, without the closing brace.
func (s *source) item(b []byte, id int64) []byte {
	b = append(b, `{"item_id":"`...)
	b = append(s.target.appendEscapedItem(b, id, jsonEscapes.Replace), `","item_type":"`...)
	return append(append(b, s.target.ItemType...), '"')
}

func comma(b []byte, i int) []byte {
	if i > 0 {
		return append(b, ',')
	}
	return b
}

// head ends the request line and appends the headers and the body.
func (s *source) head(b, body []byte) []byte {
	b = append(append(b, " HTTP/1.1\r\nHost: "...), s.target.Host...)
	token := s.target.Token
	if s.target.UserTokens != nil && s.user != 0 {
		token = s.target.UserTokens[s.user]
	}
	b = append(append(b, "\r\nAuthorization: Bearer "...), token...)
	if body != nil {
		b = append(b, "\r\nContent-Type: application/json\r\nContent-Length: "...)
		b = strconv.AppendInt(b, int64(len(body)), 10)
	}
	return append(append(b, "\r\n\r\n"...), body...)
}

var (
	entryErrors = []byte(`"error`)
	duplicate   = []byte(`"duplicate"`)
	userLiked   = [...][]byte{[]byte(`"user_liked":false`), []byte(`"user_liked":true`)}
)

// Answered implements [load.Source]. A correct response has status 200 and reports no error for any item. As an
// exception, a read may report not_found, because some items are hidden from the user. The response to a write must
// also have the expected value of user_liked, and no view may be a duplicate.
func (s *source) Answered(k load.Kind, status int, body []byte) string {
	switch {
	case status != 200:
		return "status"
	case k == Views && bytes.Contains(body, []byte(`"not_found"`)):
		return "hidden"
	case bytes.Contains(body, entryErrors) && (s.target.UserTokens == nil || !Reads(k) || !OnlyHidden(body)):
		return "entry"
	case k == Write && !bytes.Contains(body, userLiked[number(s.liked)]):
		return "answer"
	case (k == View || k == Views) && bytes.Contains(body, duplicate):
		return "answer"
	case k == View || k == Views:
		s.target.Written.Acknowledge(s.viewed)
	case k == Item:
		s.target.Arrivals.Add(s.added)
	}
	return ""
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}

// OnlyHidden reports whether every error in a batch response is not_found, the error for an item that is hidden from
// the user.
func OnlyHidden(body []byte) bool {
	_, errs, _ := bytes.Cut(body, []byte(`rrors":{`)) // a search that begins with a rare letter is faster
	errs, _, _ = bytes.Cut(errs, []byte("}}"))
	return bytes.Count(errs, []byte(`"error":`)) == bytes.Count(errs, []byte(`"not_found"`))
}
