package runner

import "math/rand/v2"

// Traffic names an item distribution or another kind of load.
type Traffic string

// The kinds of traffic, alike for all systems.
const (
	Hot     Traffic = "hot"     // all traffic goes to one item
	Uniform Traffic = "uniform" // all items are equally likely
	Zipf    Traffic = "zipf"    // the k-th most popular item has weight k^-Exponent
	Spread  Traffic = "spread"  // half goes to items 1 to Popular, and half to the rest up to SpreadItems
)

// Parameters of the traffic distributions. Items and users are numbered from 1.
const (
	Items       = 1_000_000
	Exponent    = 1.1
	SpreadItems = 100_000
	Popular     = 100
	// Users is the number of users. It is so large that the same user is almost never drawn twice. It is no larger
	// than 2^53, because some of the compared systems hold numbers as float64.
	Users = 1 << 53
)

// Picker chooses random items and users. It is not safe for concurrent use.
type Picker struct {
	*rand.Rand

	zipf    *rand.Zipf
	traffic Traffic
}

// NewPicker returns a Picker with a random seed.
func NewPicker(t Traffic) *Picker {
	p := &Picker{Rand: rand.New(rand.NewPCG(rand.Uint64(), 0)), traffic: t}
	if t == Zipf {
		p.zipf = rand.NewZipf(p.Rand, Exponent, 1, Items-1)
	}
	return p
}

// Like returns a random item and a random user. The user is almost certainly new.
func (p *Picker) Like() (item, user int64) { return p.Item(), 1 + p.Int64N(Users-1) }

// Item returns a random item, following the Picker's traffic distribution.
func (p *Picker) Item() int64 {
	switch p.traffic {
	case Hot:
		return 1
	case Zipf:
		return 1 + int64(p.zipf.Uint64())
	case Spread:
		if p.Uint64()&1 == 0 {
			return 1 + p.Int64N(Popular)
		}
		return Popular + 1 + p.Int64N(SpreadItems-Popular)
	default:
		return 1 + p.Int64N(Items)
	}
}
