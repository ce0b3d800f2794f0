package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/valyala/fasthttp"
)

// uuid is an id as it stands in a request. As an array it keeps pointers out of the large map.
type uuid [36]byte

func uuidOf[T string | []byte](text T) (id uuid) {
	copy(id[:], text)
	return id
}

type item struct {
	number, owner int32
	counts        [len(counters)]int32
	private       bool
}

type user struct {
	number    int32
	blocks    []int32         // in either direction
	reactions map[int32]uint8 // a bit for each counter, by item number
}

type memoryService struct {
	key signingKey

	mu       sync.RWMutex
	items    map[uuid]item
	users    map[string]*user
	sessions map[string]*user // by Authorization header
}

func serveMemory(ctx context.Context, address string, key signingKey, folder string) error {
	s := &memoryService{key: key, items: map[uuid]item{}, users: map[string]*user{}, sessions: map[string]*user{}}
	err := errors.Join(
		readRows(folder, "items.csv", func(row []string) { s.add(itemRequest{row[0], row[1], row[2]}) }),
		readRows(folder, "blocks.csv", func(row []string) {
			for i, id := range row {
				s.user(id).blocks = append(s.user(id).blocks, s.user(row[1-i]).number)
			}
		}),
		readRows(folder, "likes.csv", func(row []string) { s.react(s.user(row[0]), uuidOf(row[1]), slices.Index(counters[:], row[2])) }))
	if err != nil {
		return err
	}
	server := &fasthttp.Server{Handler: s.handle}
	context.AfterFunc(ctx, func() { _ = server.ShutdownWithContext(ctx) })
	return server.ListenAndServe(address)
}

// readRows reads a CSV file that has a header and no quotes.
func readRows(folder, name string, add func(row []string)) error {
	text, err := os.ReadFile(filepath.Join(folder, name))
	_, text, _ = bytes.Cut(text, []byte("\n"))
	for line := range bytes.Lines(text) {
		add(strings.Split(string(bytes.TrimSpace(line)), ","))
	}
	return err
}

// user finds or adds a user.
func (s *memoryService) user(id string) *user {
	u, ok := s.users[id]
	if !ok {
		u = &user{number: int32(len(s.users)), reactions: map[int32]uint8{}}
		s.users[id] = u
	}
	return u
}

func (s *memoryService) add(r itemRequest) {
	s.items[uuidOf(r.Item)] = item{number: int32(len(s.items)), owner: s.user(r.Owner).number, private: r.Visibility != "public"}
}

func (s *memoryService) react(u *user, id uuid, counter int) (count int32) {
	it := s.items[id]
	if before := u.reactions[it.number]; before&(1<<counter) == 0 {
		it.counts[counter]++
		s.items[id], u.reactions[it.number] = it, before|1<<counter
	}
	return it.counts[counter]
}

func (s *memoryService) visible(u *user, id uuid) (item, bool) {
	it, ok := s.items[id]
	return it, ok && (it.owner == u.number || !it.private && !slices.Contains(u.blocks, it.owner))
}

func (s *memoryService) handle(c *fasthttp.RequestCtx) {
	authorization := c.Request.Header.Peek(fasthttp.HeaderAuthorization)
	s.mu.RLock()
	u, known := s.sessions[string(authorization)]
	s.mu.RUnlock()
	if !known {
		id, err := s.key.user(string(authorization))
		if err != nil {
			c.SetStatusCode(fasthttp.StatusUnauthorized)
			return
		}
		s.mu.Lock()
		u = s.user(id)
		s.sessions[string(authorization)] = u
		s.mu.Unlock()
	}
	if c.IsGet() {
		c.Response.SwapBody(s.appendFeed(c.Response.SwapBody(nil)[:0], u, c.QueryArgs().Peek("item_ids")))
	} else if c.IsPut() {
		s.putItem(c)
	} else if count, ok := s.like(u, c.PostBody()); ok {
		_ = json.NewEncoder(c).Encode(likeResponse{"liked", count}) // it writes to a buffer
	} else {
		c.NotFound()
	}
}

func (s *memoryService) putItem(c *fasthttp.RequestCtx) {
	var request itemRequest
	if json.Unmarshal(c.PostBody(), &request) != nil {
		c.SetStatusCode(fasthttp.StatusBadRequest)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(request)
}

func (s *memoryService) like(u *user, body []byte) (count int32, ok bool) {
	var request likeRequest
	if json.Unmarshal(body, &request) != nil {
		return 0, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.visible(u, uuidOf(request.Item)); !ok {
		return 0, false
	}
	return s.react(u, uuidOf(request.Item), 0), true
}

func (s *memoryService) appendFeed(b []byte, u *user, ids []byte) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	b = append(b, `{"counts":{`...)
	mine := append(make([]byte, 0, 1024), `"mine":{`...)
	for id := range bytes.SplitSeq(ids, []byte{','}) {
		it, ok := s.visible(u, uuidOf(id))
		if !ok {
			continue
		}
		b = append(appendName(b, "post:", id), ":{"...)
		for c, n := range it.counts {
			b = strconv.AppendInt(append(appendName(b, counters[c], nil), ':'), int64(n), 10)
		}
		b = append(b, '}')
		if bits := u.reactions[it.number]; bits != 0 {
			mine = append(appendName(mine, "post:", id), ":["...)
			for c := range counters {
				if bits&(1<<c) != 0 {
					mine = appendName(mine, counters[c], nil)
				}
			}
			mine = append(mine, ']')
		}
	}
	return append(append(append(b, "},"...), mine...), "}}"...)
}

// appendName appends a JSON string to an open object or list.
func appendName(b []byte, prefix string, rest []byte) []byte {
	if last := b[len(b)-1]; last != '{' && last != '[' {
		b = append(b, ',')
	}
	return append(append(append(append(b, '"'), prefix...), rest...), '"')
}
