package abuse

import (
	"context"
	"encoding/binary"
	"iter"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Velocity holds rate limits on likes. An empty list means no limit.
type Velocity struct {
	// UserOwner limits how often one user may like items that belong to the same owner.
	UserOwner []ratelimit.Limit
	// Item limits how often one item may be liked, by all users together.
	Item []ratelimit.Limit
	// IP limits the likes from one client address, or one IPv6 /64.
	IP []ratelimit.Limit
	// Device limits the likes from one device.
	Device []ratelimit.Limit
	// MaxKeys is the maximum number of keys, such as addresses, that each limiter tracks; see [ratelimit.New].
	MaxKeys int
}

func (v Velocity) empty() bool {
	return len(v.UserOwner)+len(v.Item)+len(v.IP)+len(v.Device) == 0
}

// bucket enforces one window of a velocity limit with a normal limiter and a stricter limiter. The normal limiter counts every
// attempt. The stricter limiter counts only attempts by clients that have a "slow" entry in the reputation list.
type bucket struct {
	name      string
	all, slow *ratelimit.Limiter
	// charged remembers each like that has been counted, for the length of the window. It is nil for a limit that users do not share.
	charged *ratelimit.Limiter
}

func newBucket(name string, maxKeys, factor int, l ratelimit.Limit) (*bucket, error) {
	all, err := ratelimit.New(name, maxKeys, l)
	if err != nil {
		return nil, err
	}

	lower := ratelimit.Limit{Max: max(1, l.Max/factor), Window: l.Window, Burst: max(1, l.AtOnce()/factor)}
	slow, err := ratelimit.New(name, maxKeys, lower)
	if err != nil {
		return nil, err
	}

	b := &bucket{name: name, all: all, slow: slow}
	if name != reasonUserOwner {
		b.charged, err = ratelimit.New(name, maxKeys, ratelimit.Limit{Max: 1, Window: l.Window})
	}
	return b, err
}

// buckets holds one bucket for each window of each velocity limit.
type buckets struct{ userOwner, item, ip, device []*bucket }

func newBuckets(v Velocity, factor int) (buckets, error) {
	var b buckets
	for _, x := range []struct {
		name   string
		to     *[]*bucket
		limits []ratelimit.Limit
	}{
		{reasonUserOwner, &b.userOwner, v.UserOwner},
		{reasonItem, &b.item, v.Item},
		{reasonIP, &b.ip, v.IP},
		{reasonDevice, &b.device, v.Device},
	} {
		for _, l := range x.limits {
			window, err := newBucket(x.name, v.MaxKeys, factor, l)
			if err != nil {
				return b, err
			}
			*x.to = append(*x.to, window)
		}
	}
	return b, nil
}

// key is an attempt's entry in one bucket.
type key struct {
	*bucket
	// text identifies the item, address, device, or user and owner. like extends it by the user and the item.
	text, like string
	slowed     bool
}

// limiters returns the limiters that count the attempt.
func (k *key) limiters() iter.Seq[*ratelimit.Limiter] {
	return func(yield func(*ratelimit.Limiter) bool) {
		if yield(k.all) && k.slowed {
			yield(k.slow)
		}
	}
}

// isRepeat reports whether the bucket has counted this like already. Repeats are free, so that one client in a retry loop
// cannot use up a limit for everybody else.
func (k *key) isRepeat(ctx context.Context) bool {
	if k.charged == nil {
		return false
	}
	d, err := k.charged.Look(ctx, k.like)
	return err == nil && !d.Allowed
}

// charge counts the attempt, unless it is a repeat.
func (k *key) charge(ctx context.Context) error {
	if k.charged != nil {
		first, err := k.charged.Take(ctx, k.like)
		if err != nil || !first.Allowed {
			return err
		}
	}

	for limiter := range k.limiters() {
		if _, err := limiter.Take(ctx, k.text); err != nil {
			return err
		}
	}
	return nil
}

// keys returns the attempt's key in each bucket that applies to it.
func (b *buckets) keys(ctx context.Context, a Attempt, owner likes.UserID, slowed bool) []key {
	windows := len(b.userOwner) + len(b.item) + len(b.ip) + len(b.device)
	if windows == 0 {
		return nil
	}
	be := binary.BigEndian
	var userBuf, itemBuf, textBuf [96]byte
	user := be.AppendUint64(userBuf[:0], stableID(ctx, ids.Users, int64(a.Edge.User)))
	item := be.AppendUint16(itemBuf[:0], uint16(a.Edge.Item.Type))
	item = be.AppendUint64(item, stableID(ctx, ids.Items, int64(a.Edge.Item.ID)))

	keys := make([]key, 0, windows)
	add := func(to []*bucket, text []byte) {
		like := string(append(append(text, user...), item...))
		for _, b := range to {
			keys = append(keys, key{bucket: b, text: like[:len(text)], like: like, slowed: slowed})
		}
	}

	begin := append(textBuf[:0], byte(a.Edge.Counter)) // likes and saves are counted separately
	if b.userOwner != nil && owner != 0 {
		add(b.userOwner, be.AppendUint64(append(begin, user...), uint64(owner)))
	}
	if b.item != nil {
		add(b.item, append(begin, item...))
	}
	if b.ip != nil && a.Network != "" {
		add(b.ip, append(begin, a.Network...))
	}
	if b.device != nil && a.Device != (Device{}) {
		add(b.device, append(begin, a.Device[:]...))
	}
	return keys
}

// stableID returns a number derived from the text of an id. The id's numeric key in the
// database cannot be used instead, because a text id gets that key only at its first write.
func stableID(ctx context.Context, kind ids.Kind, id int64) uint64 {
	return uint64(ids.Handle(ids.Format(ctx, kind, id)))
}
