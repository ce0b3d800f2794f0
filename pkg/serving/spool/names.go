package spool

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// The dictionary maps text ids to numeric keys. While it is unavailable, a like is spooled together with its text
// ids. The mutation then holds the keys that the dictionary will most likely assign, so that an erasure can find
// the entry by its user. Drain looks up the real keys.

// texts holds an entry's text ids, indexed by [ids.Kind].
type texts [2]string

// withTexts is the first byte of an entry with text ids. It is followed by the two zero-terminated ids, an
// ordinary entry and a checksum.
const withTexts = 0x81

func (t texts) wrap(entry []byte) []byte {
	if t == (texts{}) {
		return entry
	}
	return seal(append(fmt.Appendf([]byte{withTexts}, "%s\x00%s\x00", t[ids.Users], t[ids.Items]), entry...))
}

// unwrap splits data into its text ids and the ordinary entry. If data has no text ids, it is returned unchanged.
// So is corrupt data, which decode then rejects.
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

// ResolveWith sets the dictionary that Drain uses to look up or create the keys of spooled text ids.
func (s *Spool) ResolveWith(dictionary ids.Resolver) { s.dictionary.Store(&dictionary) }

// resolve looks up the keys of the entries' text ids. It returns the entries that can be applied now, and their
// mutations. The error says why the other entries must stay queued.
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
	// Margin is how far in the future the timestamp of an acknowledged write can be. Deferred writes sort after it.
	Margin time.Duration
}

// LikelyKey calls [ids.Dictionary.LikelyKey].
func (d Deferrer) LikelyKey(name ids.Name) int64 { return d.Dictionary.LikelyKey(name) }

// Defer spools mutations together with their text ids. It gives them timestamps slightly in the future, to allow for
// clock skew between instances, and waits until that time has passed. An operation that starts after Defer returns
// therefore gets a higher timestamp, on any instance.
func (d Deferrer) Defer(ctx context.Context, ms []likes.Mutation, known ids.Known) error {
	bound, ok := d.Clock.Bound()
	if !ok || bound > time.Second {
		return likes.Errorf(likes.ErrUnavailable, "the dictionary of text ids is out of reach, and this instance's clock is too uncertain to order a waiting like")
	}
	ms = slices.Clone(ms)
	var now, last likes.Clock
	for i := range ms {
		m := &ms[i]
		// Passing the margin to Ahead would also push this instance's other writes into the future.
		now = likes.ClockAt(d.Clock.Ahead(bound).Time().Add(d.Margin), d.Clock.Instance())
		arrival := now.Back(m.Delay())
		last = max(arrival, last.Next(), m.After.Next())
		if m.Op == likes.Set && m.LikedAt.IsZero() {
			m.LikedAt = arrival.Time()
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
