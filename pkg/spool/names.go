package spool

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/clock"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// While the dictionary of text ids is unavailable, a like is spooled with its text ids. Its
// mutation holds their likely keys, so that an erasure can find it like any other entry. Drain
// looks up the real keys.

// texts are an entry's text ids, by [ids.Kind].
type texts [2]string

// withTexts marks an entry with this layout: two zero-terminated texts, an ordinary entry, a checksum.
const withTexts = 0x81

func (t texts) wrap(entry []byte) []byte {
	if t == (texts{}) {
		return entry
	}
	return seal(append(fmt.Appendf([]byte{withTexts}, "%s\x00%s\x00", t[ids.Users], t[ids.Items]), entry...))
}

// unwrap returns damaged bytes unchanged, for decode to refuse.
func unwrap(data []byte) (texts, []byte) {
	if len(data) < shortest || data[0] != withTexts {
		return texts{}, data
	}
	body := data[:len(data)-checksumSize]
	parts := bytes.SplitN(body[1:], []byte{0}, 3)
	if len(parts) < 3 || checksum(body) != binary.LittleEndian.Uint32(data[len(body):]) {
		return texts{}, data
	}
	return texts{string(parts[0]), string(parts[1])}, parts[2]
}

// ResolveWith sets the dictionary in which Drain creates the keys of waiting text ids.
func (s *Spool) ResolveWith(dictionary ids.Resolver) { s.dictionary.Store(&dictionary) }

// resolve returns the entries whose keys are known, with their mutations. The error is the reason
// why others have to stay.
func (s *Spool) resolve(ctx context.Context, all []Entry) (ready []Entry, ms []likes.Mutation, err error) {
	var names []ids.Name
	for _, e := range all {
		for kind, text := range e.texts {
			if text != "" {
				names = append(names, ids.Name{Kind: ids.Kind(kind), Text: text})
			}
		}
	}
	keys := make([]int64, len(names))
	if dictionary := s.dictionary.Load(); len(names) > 0 && (dictionary == nil || *dictionary == nil) {
		err = likes.Errorf(likes.ErrUnavailable, "spooled likes have text ids, and this process has no dictionary for them")
	} else if len(names) > 0 {
		keys, err = (*dictionary).Keys(ctx, names, ids.Create)
	}
	for _, e := range all {
		m := e.Mutation
		if e.texts[ids.Users] != "" {
			m.Edge.User, keys = likes.UserID(keys[0]), keys[1:]
		}
		if e.texts[ids.Items] != "" {
			m.Edge.Item.ID, keys = likes.ItemID(keys[0]), keys[1:]
		}
		if e.texts == (texts{}) || m.Edge.User != 0 && m.Edge.Item.ID != 0 {
			ready, ms = append(ready, e), append(ms, m)
		}
	}
	return ready, ms, err
}

// Deferrer accepts likes and unlikes whose text ids cannot be resolved now.
type Deferrer struct {
	Spool      *Spool
	Clock      *clock.Clock
	Dictionary *ids.Dictionary
}

// LikelyKey is [ids.Dictionary.LikelyKey].
func (d Deferrer) LikelyKey(name ids.Name) int64 { return d.Dictionary.LikelyKey(name) }

// Defer spools mutations with the texts of their keys. It returns when their clocks have passed, so
// that a later operation on any instance wins.
func (d Deferrer) Defer(ctx context.Context, ms []likes.Mutation, known ids.Known) error {
	bound, ok := d.Clock.Bound()
	if !ok || bound > time.Second {
		return likes.Errorf(likes.ErrUnavailable, "the dictionary of text ids is out of reach, and this instance's clock is too uncertain to order a waiting like")
	}
	ms = slices.Clone(ms)
	var now, last likes.Clock
	for i := range ms {
		m := &ms[i]
		now = d.Clock.Ahead(bound)
		if last = max(now, last.Next(), m.After.Next()); m.Op == likes.Set && m.LikedAt.IsZero() {
			m.LikedAt = now.Time()
		}
		m.Fixed, m.After = last, 0
	}
	if err := d.Spool.append(ctx, ms, known, false); err != nil {
		return err
	}
	if err := d.Clock.Outwait(ctx, now); err != nil {
		return likes.Errorf(likes.ErrUncertain, "the operation will be applied, but its order could not be confirmed in time: %w", err)
	}
	return nil
}
