package mirror

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
)

// Topic is a region's probe topic.
type Topic struct {
	Region string
	Log    store.Log
	// Err is set if the topic could not be opened or used.
	Err error
}

// Flow is the result of a probe from one region to another.
type Flow struct {
	From, To string
	// Lag is how long the probe took to arrive, measured with this process's clock.
	Lag time.Duration
	// Err is nil if the probe arrived in every partition with the [store.Mirrored] header, and no copy was
	// mirrored a second time.
	Err error
}

// ErrMisconfigured means that records are mirrored, but without the loop prevention that [Mesh.Properties]
// configures.
var ErrMisconfigured = errors.New("the flow is misconfigured")

// Probe opens every region's probe topic, and tests the mirroring between each pair of regions. It does not create
// missing topics.
func (m Mesh) Probe(ctx context.Context, timeout time.Duration) []Flow {
	topics := make([]Topic, len(m.Clusters))
	var opening sync.WaitGroup
	for i, c := range m.Clusters {
		opening.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			k := Probes(m.Kafka)
			k.Addrs, k.Create = c.Addrs, false
			log, err := kafka.Open(ctx, k)
			topics[i] = Topic{c.Region, log, err}
		})
	}
	opening.Wait()
	flows := Probe(ctx, topics, timeout)
	for _, t := range topics {
		if t.Err == nil {
			_ = t.Log.(*kafka.Log).Close() //nolint:forcetypeassert // kafka.Open returned this log above
		}
	}
	return flows
}

// echoWait is how long to watch for a probe that loops back to its origin.
const echoWait = 500 * time.Millisecond

// Probe appends a test record to every region's topic. It waits until the records have reached all other regions,
// or until the timeout expires.
func Probe(ctx context.Context, topics []Topic, timeout time.Duration) []Flow {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	p := &probe{id: rand.Text(), seen: map[[2]string]*arrival{}}
	topics = slices.Clone(topics)

	// Follow each topic from its current end before anything is sent.
	var readers sync.WaitGroup
	each(topics, func(t *Topic) error {
		from, err := ends(ctx, t.Log)
		if err == nil {
			region, log := t.Region, t.Log
			readers.Go(func() {
				tail(ctx, log, from, func(partition int, rs []store.Record) { p.observe(region, partition, rs) })
			})
		}
		return err
	})

	p.sent = time.Now()
	each(topics, func(t *Topic) error { return send(ctx, t.Region, t.Log, p.id) })
	waiting := func(f Flow) bool { return errors.Is(f.Err, errNotArrived) }
	for slices.ContainsFunc(p.flows(topics), waiting) && ctx.Err() == nil {
		_ = retry.Sleep(ctx, 5*time.Millisecond)
	}
	_ = retry.Sleep(ctx, echoWait)
	cancel()
	readers.Wait()

	flows := p.flows(topics)
	for i, f := range flows {
		if waiting(f) {
			flows[i].Err = fmt.Errorf("%w within %v", f.Err, timeout)
		}
	}
	return flows
}

// each runs a function concurrently on all topics that have not failed.
func each(topics []Topic, do func(*Topic) error) {
	var all sync.WaitGroup
	for i := range topics {
		if t := &topics[i]; t.Err == nil {
			all.Go(func() { t.Err = do(t) })
		}
	}
	all.Wait()
}

var errNotArrived = errors.New("the probe did not arrive")

type probe struct {
	id   string
	sent time.Time

	mu   sync.Mutex
	seen map[[2]string]*arrival // keyed by sending and receiving region
}

// arrival describes how one region's probe arrived in a given region.
type arrival struct {
	partitions map[int]bool
	last       time.Time
	// unmarked is true if a copy lacked the [store.Mirrored] header. The via field is normally empty. If a region
	// other than the origin forwarded a copy, it holds the name of that region.
	unmarked bool
	via      string
}

// observe records the arrival of this probe's test records in a region.
func (p *probe) observe(region string, partition int, rs []store.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range rs {
		if string(r.Value) != p.id {
			continue
		}
		origin := string(r.Key)
		a := p.seen[[2]string{origin, region}]
		if a == nil {
			a = &arrival{partitions: map[int]bool{}}
			p.seen[[2]string{origin, region}] = a
		}
		if !a.partitions[partition] {
			a.partitions[partition], a.last = true, time.Now()
		}
		switch by, marked := r.Headers[store.Mirrored]; {
		case !marked:
			a.unmarked = origin != region
		case by != origin:
			a.via = by
		}
	}
}

func (p *probe) flows(topics []Topic) (flows []Flow) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, from := range topics {
		for _, to := range topics {
			if from.Region != to.Region {
				flows = append(flows, p.flow(from, to, topics))
			}
		}
	}
	return flows
}

func (p *probe) flow(from, to Topic, all []Topic) Flow {
	f, a := Flow{From: from.Region, To: to.Region}, p.seen[[2]string{from.Region, to.Region}]
	passesOn := slices.ContainsFunc(all, func(origin Topic) bool {
		other := p.seen[[2]string{origin.Region, to.Region}]
		return other != nil && other.via == from.Region
	})
	switch {
	case from.Err != nil:
		f.Err = fmt.Errorf("region %s: %w", from.Region, from.Err)
	case to.Err != nil:
		f.Err = fmt.Errorf("region %s: %w", to.Region, to.Err)
	case a != nil && a.unmarked:
		f.Err = fmt.Errorf("%w: it does not add the header %q, so records can loop", ErrMisconfigured, store.Mirrored)
	case passesOn:
		f.Err = fmt.Errorf("%w: it does not drop records with the header %q, so records can loop", ErrMisconfigured, store.Mirrored)
	case a == nil:
		f.Err = errNotArrived
	case len(a.partitions) < to.Log.Partitions():
		f.Err = fmt.Errorf("%w in %d of %d partitions", errNotArrived, to.Log.Partitions()-len(a.partitions), to.Log.Partitions())
	default:
		f.Lag = a.last.Sub(p.sent)
	}
	return f
}
