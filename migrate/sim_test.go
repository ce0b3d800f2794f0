package migrate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/longtest"
)

// The simulation runs real nodes and a real control in virtual time, over a registry and hosts in
// memory. Instances crash and stall, calls fail before or after taking effect, and the operator
// changes their mind. The world checks the package's invariants at every request.

var errLost = likes.Errorf(likes.ErrUncertain, "the answer was lost")

type world struct {
	mu      sync.Mutex
	rng     *rand.Rand
	faulty  bool
	prompt  bool // no call stalls
	broken  []string
	recount string
	move    func(instance string) Move // nil: the hosts are the moves

	text   []byte
	record Record
	fence  []string // may be nil
	peers  map[string]heard
	hosts  map[string]*simHost

	acked   int
	applied int
	// waiting is what a tier's log has acknowledged and not applied, and stale marks the caches that
	// have missed a write since they were filled.
	waiting       map[int]int
	filled, stale map[Side]bool
}

type heard struct {
	state []byte
	at    time.Time
}

func key(s Side) Side { return Side{Tier: s.Tier, Embedded: s.Embedded, Generation: s.Generation} }

func (w *world) violate(format string, args ...any) {
	w.broken = append(w.broken, fmt.Sprintf(format, args...))
}

func (w *world) intn(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rng.IntN(n)
}

// call runs f under the lock after a delay. It may fail before or after.
func (w *world) call(ctx context.Context, f func()) error {
	delay := time.Duration(w.intn(20)) * time.Millisecond
	if w.intn(200) == 0 && !w.prompt {
		delay = time.Duration(w.intn(8000)) * time.Millisecond // long enough for a second driver
	}
	if err := retry.Sleep(ctx, delay); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	fault := w.rng.IntN(40)
	if w.faulty && fault == 0 {
		return errLost
	}
	if f(); w.faulty && fault == 1 {
		return errLost
	}
	return nil
}

func (w *world) LoadMigration(ctx context.Context) (text []byte, err error) {
	err = w.call(ctx, func() { text = w.text })
	return text, err
}

func (w *world) SaveMigration(ctx context.Context, version int64, text []byte, writers []string) (saved bool, err error) {
	err = w.call(ctx, func() {
		if w.record.Version < version {
			w.record, _ = Parse(text)
			w.text, w.fence, saved = text, writers, true
		}
	})
	return saved && err == nil, err
}

func (w *world) Heartbeat(ctx context.Context, name string, state []byte) error {
	return w.call(ctx, func() { w.peers[name] = heard{state, time.Now()} })
}

func (w *world) Peers(ctx context.Context, _ time.Duration) (all []Peer, err error) {
	err = w.call(ctx, func() {
		for _, name := range slices.Sorted(maps.Keys(w.peers)) {
			all = append(all, Peer{Name: name, State: w.peers[name].state, Silent: time.Since(w.peers[name].at)})
		}
	})
	return all, err
}

func (w *world) RemovePeer(ctx context.Context, name string) error {
	return w.call(ctx, func() { delete(w.peers, name) })
}

// simHost is an instance. Its fields are under the world's lock.
type simHost struct {
	Nothing
	w       *world
	name    string
	r       Record
	serving Side
	open    []Side
	mixed   bool
	held    bool
	joined  bool
	crash   func()
}

func (h *simHost) Follow(ctx context.Context, r Record) error {
	return h.w.call(ctx, func() {
		h.serving, h.mixed = key(r.Side(r.Serving())), r.Mixed()
		if h.open = []Side{h.serving}; r.BothOpen() {
			h.open = append(h.open, key(r.Side(r.Serving().Other())))
		}
	})
}

func (h *simHost) Describe() Member {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	return Member{Tier: h.serving.Tier, Aggregates: true}
}

func (h *simHost) Hold(context.Context) (func(), error) {
	set := func(held bool) {
		h.w.mu.Lock()
		defer h.w.mu.Unlock()
		if held && h.held {
			h.w.violate("two holds overlap")
		}
		h.held = held
	}
	set(true)
	return func() { set(false) }, nil
}

func (h *simHost) Move(r Record) (Move, error) {
	if h.w.move != nil {
		return h.w.move(h.name), nil
	}
	return &simHost{w: h.w, r: r}, nil
}

func (h *simHost) Recounting(context.Context) (string, error) {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	return h.w.recount, nil
}

func (h *simHost) Verify(ctx context.Context, _ *Job, _ *Verification) error {
	return h.w.call(ctx, func() {})
}

func (h *simHost) Drain(ctx context.Context, _ *Job, from End) error {
	side := key(h.r.Side(from))
	return h.w.call(ctx, func() { h.w.apply(side) })
}

// apply passes on what a side has acknowledged.
func (w *world) apply(side Side) {
	if n := w.waiting[side.Tier]; n > 0 {
		w.wrote(side, n)
		delete(w.waiting, side.Tier)
	}
}

func (w *world) wrote(side Side, n int) {
	if !side.Embedded && w.fence != nil && !slices.Contains(w.fence, side.Writer(false)) {
		w.violate("%v was fenced while it had to write", side)
	}
	w.applied += n
	for other := range w.filled {
		w.stale[other] = w.stale[other] || other != side
	}
}

// request writes and then reads on an instance.
func (w *world) request(h *simHost) {
	if !h.joined || h.held {
		return
	}
	w.acked++
	if r := w.record; r.Exists() && h.serving.Embedded != r.Side(r.Serving()).Embedded {
		w.violate("%v took a write after the last drain", h.serving)
	}
	if h.serving.Needs().Log {
		w.waiting[h.serving.Tier]++
	} else {
		w.wrote(h.serving, 1)
	}
	if h.serving.Needs().Cache && !h.mixed {
		if w.filled[h.serving] = true; w.stale[h.serving] {
			w.violate("%v read a cache that has missed a write", h.serving)
		}
	}
}

// start runs an instance until it is crashed.
func (w *world) start(ctx context.Context, all *sync.WaitGroup, name string, first Side) {
	ctx, crash := context.WithCancel(ctx)
	h := &simHost{w: w, name: name, serving: first, open: []Side{first}, crash: crash}
	w.mu.Lock()
	w.hosts[name] = h
	w.mu.Unlock()
	all.Go(func() {
		n := NewNode(name, w, h, slog.New(slog.DiscardHandler))
		for ctx.Err() == nil && (n.Join(ctx) != nil || n.self.Confirmed < 0) {
		}
		w.mu.Lock()
		h.joined = ctx.Err() == nil
		w.mu.Unlock()
		n.Run(ctx)
	})
}

// tick sends a request to every instance, and now and then applies the logs that one has open.
func (w *world) tick() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(w.hosts)) {
		h := w.hosts[name]
		w.request(h)
		for _, side := range h.open {
			if h.joined && w.rng.IntN(200) == 0 {
				w.apply(side)
			}
		}
	}
}

func newWorld(seed uint64) *world {
	return &world{
		rng: rand.New(rand.NewPCG(seed, 0)), faulty: true, peers: map[string]heard{}, hosts: map[string]*simHost{},
		waiting: map[int]int{}, filled: map[Side]bool{}, stale: map[Side]bool{},
	}
}

func simulate(t *testing.T, seed uint64, from, to Side, instances int) {
	w := newWorld(seed)
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for i := range instances {
		w.start(ctx, &all, fmt.Sprint(i), from)
	}
	all.Go(func() {
		for retry.Sleep(ctx, 25*time.Millisecond) == nil {
			w.tick()
		}
	})
	c := Control{Registry: w, Current: from, Plan: func(_ context.Context, from Side, _ Request) (*Plan, error) {
		return &Plan{Route: Route(from, to), MaxRate: DefaultMaxRate}, nil
	}}
	do := func(a Action) (Status, error) { return c.Do(ctx, Request{Action: a, Execute: true}) }
	actions := []Action{ActionStart, ActionStart, ActionCutover, ActionCutover, ActionRun, ActionFinish, ActionVerify, ActionPause, ActionResume, ActionRollback}
	for range 25 {
		time.Sleep(time.Duration(w.intn(800)) * time.Millisecond)
		if w.intn(4) > 0 {
			_, _ = do(actions[w.intn(len(actions))]) // many are refused
			continue
		}
		name := fmt.Sprint(w.intn(instances))
		w.mu.Lock()
		w.hosts[name].crash()
		w.hosts[name].joined = false
		w.mu.Unlock()
		time.Sleep(time.Duration(w.intn(6000)) * time.Millisecond)
		w.start(ctx, &all, name, from)
	}
	// Running it again finishes.
	w.mu.Lock()
	w.faulty = false
	w.mu.Unlock()
	for began := time.Now(); ; time.Sleep(time.Second) {
		_, _ = do(ActionResume)
		s, err := do(ActionRun)
		require.True(t, err == nil || errors.Is(err, likes.ErrInvalid), "%v", err)
		if s.Record.Step == Finished && s.Arrived() && s.Record.Side(Target).Tier == to.Tier && s.Record.Side(Target).Embedded == to.Embedded {
			break
		}
		require.Less(t, time.Since(began), 10*time.Minute, "seed %d is stuck: %+v", seed, s)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.hosts {
		w.apply(h.serving)
	}
	require.Empty(t, w.broken[:min(len(w.broken), 3)], "seed %d", seed)
	require.Equal(t, w.acked, w.applied, "seed %d: left in closed logs: %v", seed, w.waiting)
}

func TestSimulation(t *testing.T) {
	for _, c := range []struct {
		from, to  Side
		instances int
	}{
		{Side{Tier: 1}, Side{Tier: 2}, 3},
		{Side{Tier: 2}, Side{Tier: 1}, 3},
		{Side{Tier: 2}, Side{Tier: 3}, 3},
		{Side{Tier: 3}, Side{Tier: 2}, 3},
		{Side{Tier: 1}, Side{Tier: 4}, 2},
		{Side{Tier: 4}, Side{Tier: 1}, 2},
		{Side{Tier: 1, Embedded: true}, Side{Tier: 1}, 1},
		{Side{Tier: 3}, Side{Tier: 2, Embedded: true}, 1},
	} {
		t.Run(fmt.Sprintf("%v to %v", c.from, c.to), func(t *testing.T) {
			for i := range uint64(longtest.Pick(5, 500)) {
				bubbletest.Run(t, func(t *testing.T) { simulate(t, longtest.Seed()+i, c.from, c.to, c.instances) })
			}
		})
	}
}

// The node never runs here, like one that waits for the record while its driver tries again.
func TestASwapWaitsForTheReleaseOfItsLastAttempt(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		w, log := newWorld(1), slog.New(slog.DiscardHandler)
		w.faulty, w.prompt = false, true
		h := &simHost{w: w, r: Record{Route: Route(Side{Tier: 1, Embedded: true}, Side{Tier: 1})}}
		n := NewNode("0", w, h, log)
		d := &driver{Node: n, job: &Job{Record: h.r, reg: w, latest: n.Record, log: log}, move: h, r: &h.r}
		swap := func() error { return d.swap(t.Context(), Source, func(r *Record) { r.Route = h.r.Route }) }
		for range 2 {
			_ = swap() // requests stay held whether or not it saves
			require.True(t, h.held)
			require.ErrorIs(t, swap(), context.DeadlineExceeded)
			(*n.held.Swap(nil))()
		}
		require.Empty(t, w.broken)
	})
}

func TestOnlyARollbackGoesOnDuringARecount(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		w, from := newWorld(1), Side{Tier: 3}
		w.faulty, w.prompt = false, true
		ctx, stop := context.WithCancel(t.Context())
		var all sync.WaitGroup
		defer all.Wait()
		defer stop()
		w.start(ctx, &all, "0", from)
		time.Sleep(time.Second)
		c := Control{Registry: w, Current: from, Plan: func(context.Context, Side, Request) (*Plan, error) {
			return &Plan{Route: Route(from, Side{Tier: 4}), MaxRate: DefaultMaxRate}, nil
		}}
		after := func(a Action, recount string) (r Record) {
			require.NoError(t, w.call(ctx, func() { w.recount = recount }))
			_, err := c.Do(ctx, Request{Action: a, Execute: true})
			require.NoError(t, err)
			time.Sleep(time.Minute)
			require.NoError(t, w.call(ctx, func() { r = w.record }))
			return r
		}
		require.Equal(t, Prepared, after(ActionStart, "").Step)
		waiting := after(ActionCutover, "5 left")
		require.Equal(t, Prepared, waiting.Step)
		require.Equal(t, "5 left", waiting.Progress.Waiting)
		require.Equal(t, Switched, after(ActionStatus, "").Step)
		require.Equal(t, RolledBack, after(ActionRollback, "5 left").Step)
	})
}
