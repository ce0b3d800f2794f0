package tier5

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/lifecycle"
)

const (
	// pollEvery is how often a process reads the topology of a region.
	pollEvery = 500 * time.Millisecond
	// pollTimeout is how long a region may take to respond before it is considered unreachable.
	pollTimeout = 5 * time.Second
)

// View is a topology as seen from one region.
type View struct {
	Topology
	// Peers lists the other regions. HomePeer is the home region's entry in Peers, or nil if this region is home.
	Peers    []*Peer
	HomePeer *Peer

	replaced chan struct{}
}

// Regions keeps a process's view of the topology current. It is safe for concurrent use.
type Regions struct {
	// Log, if not nil, receives the failures to read this region's topology. Set it before Run.
	Log *slog.Logger

	own     *Stores
	newPeer func(name string) *Peer
	view    atomic.Pointer[View]

	mu       sync.Mutex
	recorded Topology // the newest topology read from any region
}

// NewRegions returns a Regions that uses the configured region names until it has read a stored topology. names[0] is
// the home region.
func NewRegions(own *Stores, names []string, newPeer func(name string) *Peer) *Regions {
	r := &Regions{own: own, newPeer: newPeer}
	r.view.Store(&View{replaced: make(chan struct{})})
	r.use(Topology{Home: names[0], Regions: names})
	return r
}

// View returns the current view.
func (r *Regions) View() *View { return r.view.Load() }

// Peers returns the other regions. Below tier 5, where r is nil, there are none.
func (r *Regions) Peers() []*Peer {
	if r == nil {
		return nil
	}
	return r.View().Peers
}

// IsHome reports whether this is the home region. It is true below tier 5.
func (r *Regions) IsHome() bool { return r == nil || r.View().HomePeer == nil }

func (r *Regions) use(t Topology) {
	old, v := r.View(), &View{Topology: t, replaced: make(chan struct{})}
	for _, name := range t.Regions {
		if i := slices.IndexFunc(old.Peers, func(p *Peer) bool { return p.Name == name }); i >= 0 {
			v.Peers = append(v.Peers, old.Peers[i])
		} else if name != r.own.Region {
			v.Peers = append(v.Peers, r.newPeer(name))
		}
		if name == t.Home && name != r.own.Region {
			v.HomePeer = v.Peers[len(v.Peers)-1]
		}
	}
	r.view.Store(v)
	close(old.replaced)
}

// learn switches to t if it is newer than the known topology. It returns the newer of the two.
func (r *Regions) learn(t Topology) Topology {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.After(r.recorded) {
		r.recorded = t
		r.use(t)
	}
	return r.recorded
}

// Refresh reads the topology from this region's database. If the process already knows a newer topology, Refresh stores it there.
func (r *Regions) Refresh(ctx context.Context) error {
	t, err := r.own.Adopt(ctx, r.learn(Topology{}))
	r.learn(t)
	return err
}

// Start reads the stored topology. If consult is true and this is the home region, Start also polls the other regions,
// because one of them may have become home while this region was down. If record is true and the database has no
// topology, Start stores the topology from the configuration.
func (r *Regions) Start(ctx context.Context, consult, record bool) error {
	if err := r.Refresh(ctx); err != nil {
		return err
	}
	if consult && r.IsHome() {
		var all sync.WaitGroup
		for _, p := range r.Peers() {
			all.Go(func() { _ = r.poll(ctx, p) }) // the peer remembers the error
		}
		all.Wait()
	}
	if record {
		r.learn(r.View().Topology)
		_ = r.Refresh(ctx) // a read-only database must not prevent startup; Run tries again
	}
	return r.View().CheckRemoved(r.own.Region)
}

// poll reads a peer's topology, which also shows whether the peer is in reach.
func (r *Regions) poll(ctx context.Context, p *Peer) error {
	p.polls.Add(1)
	defer p.polls.Add(-1)
	return p.try(ctx, pollTimeout, func(ctx context.Context, s *Stores) error {
		t, err := s.Topology(ctx)
		if s.SameService(r.own) {
			r.learn(t)
		}
		return err
	})
}

// Run keeps the topology current until the context ends. The home region polls every peer. Other regions poll only the
// home region, unless the all argument is true.
func (r *Regions) Run(ctx context.Context, all bool) {
	job := lifecycle.Job{
		Name:    "topology",
		Warning: "the list of regions was not read; the last known one stays in use",
		Log:     r.Log,
		Every:   pollEvery,
		AtOnce:  true,
	}
	r.EachView(ctx, func(ctx context.Context, v *View) {
		var polls sync.WaitGroup
		defer polls.Wait()
		for _, p := range v.Peers {
			if all || v.HomePeer == nil || v.HomePeer == p {
				polls.Go(func() { r.follow(ctx, p) })
			}
		}
		job.Run(ctx, r.Refresh)
	})
}

// follow polls a peer until the context ends.
func (r *Regions) follow(ctx context.Context, p *Peer) {
	job := lifecycle.Job{
		Name:    "topology of region " + p.Name,
		Warning: "another region does not respond; this region keeps serving",
		Log:     p.Log,
		Every:   2 * pollEvery,
	}
	job.Run(ctx, func(ctx context.Context) error { return r.poll(ctx, p) })
}

// EachView runs work with the current view until the context ends. Whenever the view is replaced, it cancels work and
// starts it again with the new view.
func (r *Regions) EachView(ctx context.Context, work func(context.Context, *View)) {
	for ctx.Err() == nil {
		v := r.View()
		current, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { work(current, v) })
		select {
		case <-ctx.Done():
		case <-v.replaced:
		}
		cancel()
		running.Wait()
	}
}
