package abuse

import (
	"cmp"
	"context"
	"encoding/binary"
	"iter"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/limit"
)

// Velocity holds rate limits on likes. An empty list means no limit.
type Velocity struct {
	// UserOwner limits how often one user may like items that belong to the same owner.
	UserOwner []limit.Limit
	// Item limits how often one item may be liked, by all users together.
	Item []limit.Limit
	// IP limits the likes from one client address, or one IPv6 /64.
	IP []limit.Limit
	// Device limits the likes from one device.
	Device []limit.Limit
	// MaxKeys is the maximum number of keys, such as addresses, that each limiter tracks; see [limit.New].
	MaxKeys int
}

func (v Velocity) empty() bool {
	return len(v.UserOwner)+len(v.Item)+len(v.IP)+len(v.Device) == 0
}

// bucket enforces one velocity limit with a normal limiter and a stricter limiter. The normal limiter counts every
// attempt. The stricter limiter counts only attempts by clients that have a "slow" entry in the reputation list.
type bucket struct {
	name      string
	all, slow *limit.Limiter
	// charged remembers each like that has been counted, for the longest window. It is nil for a limit that users do not share.
	charged *limit.Limiter
}

// newBucket returns a bucket that enforces the limits, or nil if there are none.
func newBucket(name string, maxKeys, factor int, limits []limit.Limit) (*bucket, error) {
	if len(limits) == 0 {
		return nil, nil //nolint:nilnil // a nil bucket means that there is no limit
	}
	all, err := limit.New(name, maxKeys, limits...)
	if err != nil {
		return nil, err
	}

	lower := make([]limit.Limit, len(limits))
	for i, l := range limits {
		lower[i] = limit.Limit{Max: max(1, l.Max/factor), Window: l.Window, Burst: max(1, l.AtOnce()/factor)}
	}
	slow, err := limit.New(name, maxKeys, lower...)
	if err != nil {
		return nil, err
	}

	b := &bucket{name: name, all: all, slow: slow}
	if name != reasonUserOwner {
		longest := slices.MaxFunc(limits, func(a, b limit.Limit) int { return cmp.Compare(a.Window, b.Window) })
		b.charged, err = limit.New(name, maxKeys, limit.Limit{Max: 1, Window: longest.Window})
	}
	return b, err
}

// buckets holds one bucket for each velocity limit. A bucket is nil if its limit is not configured.
type buckets struct{ userOwner, item, ip, device *bucket }

func newBuckets(v Velocity, factor int) (b buckets, err error) {
	for _, x := range []struct {
		name   string
		to     **bucket
		limits []limit.Limit
	}{
		{reasonUserOwner, &b.userOwner, v.UserOwner},
		{reasonItem, &b.item, v.Item},
		{reasonIP, &b.ip, v.IP},
		{reasonDevice, &b.device, v.Device},
	} {
		if *x.to, err = newBucket(x.name, v.MaxKeys, factor, x.limits); err != nil {
			return b, err
		}
	}
	return b, nil
}

// key is an attempt's entry in one velocity limit.
type key struct {
	*bucket
	// text identifies the item, address, device, or user and owner. like extends it by the user and the item.
	text, like string
	slowed     bool
}

// limiters returns the limiters that count the attempt.
func (k *key) limiters() iter.Seq[*limit.Limiter] {
	return func(yield func(*limit.Limiter) bool) {
		if yield(k.all) && k.slowed {
			yield(k.slow)
		}
	}
}

// isRepeat reports whether the limit has counted this like already. Repeats are free, so that one client in a retry loop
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

// keys returns the attempt's key in each limit that applies to it.
func (b *buckets) keys(ctx context.Context, a Attempt, owner likes.UserID, slowed bool) []key {
	if *b == (buckets{}) {
		return nil
	}
	be := binary.BigEndian
	var userBuf, itemBuf, textBuf [96]byte
	user := be.AppendUint64(userBuf[:0], stableID(ctx, ids.Users, int64(a.Edge.User)))
	item := be.AppendUint16(itemBuf[:0], uint16(a.Edge.Item.Type))
	item = be.AppendUint64(item, stableID(ctx, ids.Items, int64(a.Edge.Item.ID)))

	keys := make([]key, 0, 4)
	add := func(b *bucket, text []byte) {
		like := string(append(append(text, user...), item...))
		keys = append(keys, key{bucket: b, text: like[:len(text)], like: like, slowed: slowed})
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
