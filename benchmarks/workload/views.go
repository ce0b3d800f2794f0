package workload

import (
	"fmt"
	"slices"
)

// AppendEventID appends the random UUID (version 4) that is made of two random numbers.
func AppendEventID(b []byte, high, low uint64) []byte {
	return fmt.Appendf(b, "%08x-%04x-4%03x-8%03x-%012x", high>>32, high>>16&0xffff, high&0xfff, low>>52, low&(1<<48-1))
}

func (s *source) view(b []byte) []byte {
	s.drawViews(1)
	s.body = s.endViews(s.item(s.body[:0], s.viewed[0]))
	return s.head(append(b, "POST /v1/view"...), s.body)
}

func (s *source) views(b []byte) []byte {
	s.drawViews(ViewsPerFeed)
	s.body = append(s.body[:0], `{"items":[`...)
	for i, item := range s.viewed {
		s.body = append(s.item(comma(s.body, i), item), '}')
	}
	s.body = s.endViews(append(s.body, ']'))
	return s.head(append(b, "POST /v1/views"...), s.body)
}

// drawViews chooses a user, and n different items that the user may see. It finds fewer if there are very few items.
func (s *source) drawViews(n int) {
	first := s.allowed(edge{s.user, s.pick.item()})
	s.user = first.user
	s.viewed = append(s.viewed[:0], first.item)
	const mostDraws = 100
	for draws := 0; len(s.viewed) < n && draws < mostDraws; draws++ {
		e := edge{s.user, s.pick.item()}
		if s.allowed(e) == e && !slices.Contains(s.viewed, e.item) {
			s.viewed = append(s.viewed, e.item)
		}
	}
	s.target.Written.View(s.viewed)
}

// endViews appends the user and a new event id to a JSON object, and closes it.
func (s *source) endViews(b []byte) []byte {
	b = s.appendUserID(b, `,"user_id":"`, `"`)
	b = append(b, `,"event_id":"`...)
	b = AppendEventID(b, s.pick.r.Uint64()^s.target.Nonce, s.pick.r.Uint64())
	return append(b, `"}`...)
}
