package simtest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

// Faults lists a run's kinds of fault, joined by "+". "all" stands for [World].All.
type Faults string

// World holds the state that a run's processes share.
type World struct {
	// Mu makes each step atomic. It guards the world, its nodes and its backends.
	Mu     sync.Mutex
	Seed   uint64
	Faults Faults
	All    []string // what the fault "all" stands for
	Calm   bool     // the faults have ended
	// Awake is when the last stalled call goes on.
	Awake time.Time
	Begun time.Time

	Redis   *Master
	Copy    *Master // an older copy of it, which a failover brings back
	Without Without // rules of the cache
	// CacheNodes is the number of nodes among which [Node.NodeCut] hits one. LogLength limits the log of changed counts.
	CacheNodes, LogLength int

	// Judge guards the fields below. It may be locked while holding Mu, but not the reverse.
	Judge sync.Mutex
	Ops   Ops
	Bad   map[string]int // what went wrong, and how often
	Trace []string
	Calls map[string]int // how many there were of each kind

	logs int // how many logs of changed counts were created
}

// NewWorld returns a world that begins now, with an empty cache.
func NewWorld(seed uint64, f Faults, all ...string) *World {
	w := &World{Seed: seed, Faults: f, All: all, Begun: time.Now(), Redis: NewMaster(), Bad: map[string]int{}, Calls: map[string]int{}}
	w.CacheNodes = 2
	w.LogLength = 4
	w.Copy = w.Redis.Clone()
	return w
}

// Bubble runs a test in virtual time, starting after the clock epoch.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	bubbletest.Run(t, func(t *testing.T) {
		<-time.After(time.Until(likes.ClockEpoch().AddDate(6, 0, 0))) // bubbles begin in 2000, before clocks do
		test(t)
	})
}

// On says whether a kind of fault is among the run's.
func (w *World) On(kind string) bool {
	kinds := strings.Split(string(w.Faults), "+")
	return slices.Contains(kinds, kind) || slices.Contains(kinds, "all") && slices.Contains(w.All, kind)
}

// Pick chooses an enabled kind of fault, or "", and waits for a random moment.
func (w *World) Pick(rng *rand.Rand, kinds ...string) string {
	kinds = slices.DeleteFunc(kinds, func(kind string) bool { return !w.On(kind) })
	if len(kinds) == 0 {
		return ""
	}
	<-time.After(time.Duration(rng.Int64N(int64(10 * time.Millisecond))))
	return kinds[rng.IntN(len(kinds))]
}

// Gap waits for a random pause between calls, from a moment to seconds.
func Gap(rng *rand.Rand) {
	gap := rng.Int64N(int64(20 * time.Millisecond))
	if rng.IntN(5) == 0 {
		gap = rng.Int64N(int64(3 * time.Second))
	}
	<-time.After(time.Duration(gap))
}

// Say notes a step for the trace of a run.
func (w *World) Say(format string, args ...any) {
	w.Judge.Lock()
	defer w.Judge.Unlock()
	w.Trace = append(w.Trace, fmt.Sprintf("%9.4f ", time.Since(w.Begun).Seconds())+fmt.Sprintf(format, args...))
}

// Wrong notes that the run went wrong.
func (w *World) Wrong(what string) {
	w.Say("WRONG: %s", what)
	w.Judge.Lock()
	defer w.Judge.Unlock()
	w.Bad[what]++
}

// Called counts a call.
func (w *World) Called(kind string) {
	w.Judge.Lock()
	defer w.Judge.Unlock()
	w.Calls[kind]++
}

// String names the run, and what went wrong.
func (w *World) String() string {
	return fmt.Sprintf("seed %d, faults %s: %v", w.Seed, w.Faults, slices.Sorted(maps.Keys(w.Bad)))
}

// Down is the error of a backend that is out of reach.
func Down(what string) error { return likes.Errorf(likes.ErrUnavailable, "%s is down", what) }

// errOneNode opens no [Breaker].
var errOneNode = errors.New("one node has failed")

// NodeDown is like Away for one node of a backend.
func NodeDown(what string) error {
	return likes.Errorf(likes.ErrUnavailable, "%s is down: %w", what, errOneNode)
}

// Bit is 1 for true.
func Bit(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
