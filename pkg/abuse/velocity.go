package abuse

import (
	"context"
	"encoding/binary"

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
	return &bucket{name, all, slow}, err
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

// key pairs a limiter with the key under which that limiter counts an attempt.
type key struct {
	name    string
	limiter *limit.Limiter
	key     string
}

// keys returns each limiter that applies to an attempt, with the attempt's key in that limiter.
func (b *buckets) keys(ctx context.Context, a Attempt, owner likes.UserID, slow bool) []key {
	const most = 8 // four limits, each with a normal and a stricter limiter
	keys := make([]key, 0, most)
	counter := byte(a.Edge.Counter) // likes and saves are counted separately
	add := func(b *bucket, text []byte) {
		k := key{b.name, b.all, string(text)}
		if keys = append(keys, k); slow {
			k.limiter = b.slow
			keys = append(keys, k)
		}
	}
	var buf [64]byte
	begin := append(buf[:0], counter)
	be := binary.BigEndian
	if b.userOwner != nil && owner != 0 {
		add(b.userOwner, be.AppendUint64(be.AppendUint64(begin, stableID(ctx, ids.Users, int64(a.Edge.User))), uint64(owner)))
	}
	if b.item != nil {
		add(b.item, be.AppendUint64(be.AppendUint16(begin, uint16(a.Edge.Item.Type)), stableID(ctx, ids.Items, int64(a.Edge.Item.ID))))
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
