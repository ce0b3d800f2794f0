package breaker_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/logtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start starts a monitor that ends with the test, within its bubble.
func start(t *testing.T, backends ...*breaker.Backend) *breaker.Monitor {
	t.Helper()
	return startWith(t, breaker.MonitorConfig{Settle: breaker.Settle, Log: slog.New(slog.DiscardHandler)}, backends...)
}

func startWith(t *testing.T, cfg breaker.MonitorConfig, backends ...*breaker.Backend) *breaker.Monitor {
	t.Helper()
	l, err := breaker.StartMonitor(t.Context(), cfg, backends...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close(t.Context())) })
	return l
}

// fleet has a backend of every role, which a test switches on and off.
type fleet struct {
	servers  [5]server
	backends []*breaker.Backend
}

var roles = [5]breaker.Role{breaker.Cache, breaker.Primary, breaker.Replica, breaker.Log, breaker.Edges}

func newFleet(t *testing.T) *fleet {
	f := &fleet{}
	for i, role := range roles {
		f.backends = append(f.backends, newBackend(t, role.String(), role, f.servers[i].probe))
	}
	return f
}

// to makes the monitor see these states: bit i is that the i-th role is down.
func (f *fleet) to(t *testing.T, away int) {
	for i, b := range f.backends {
		if away&(1<<i) == 0 {
			f.servers[i].set(nil)
			continue
		}
		f.servers[i].set(errAway)
		for b.Up() {
			_ = b.Do(t.Context(), ends(errAway))
		}
	}
	for i, b := range f.backends {
		for away&(1<<i) == 0 && !b.Up() {
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// expected restates the table of section 7. The level is 1 without Redis, 2 without the log or with only a replica, 3
// without edges, 4 without any database, and 5 if the cache is down too.
func expected(away int) breaker.Mode {
	cache, primary, replica, log, edges := away&1 != 0, away&2 != 0, away&4 != 0, away&8 != 0, away&16 != 0
	if primary && replica {
		if cache {
			return 5
		}
		return 4
	}
	if edges {
		return 3
	}
	if primary || log {
		return 2
	}
	return 1
}

func TestLadder_EveryCombinationHasOneModeAndEveryTransitionIsSeen(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		seed := rand.Uint64()
		t.Logf("seed %d", seed)
		r := rand.New(rand.NewPCG(seed, 0))
		f := newFleet(t)
		seen := map[[2]breaker.Mode]int{}
		at := breaker.Full
		l := startWith(t, breaker.MonitorConfig{Settle: breaker.Settle, Log: slog.New(slog.DiscardHandler), Observe: func(c breaker.ModeChange) {
			if c.From != at || c.To == c.From {
				t.Errorf("from %v to %v in mode %v", c.From, c.To, at)
			}
			at = c.To
			seen[[2]breaker.Mode{c.From, c.To}]++
		}}, f.backends...)
		combinations := map[int]bool{}
		for n := 0; n < 3000 && (n < 300 || len(combinations) < 32 || len(seen) < 20); n++ {
			away := r.IntN(32)
			combinations[away] = true
			f.to(t, away)
			time.Sleep(2 * breaker.Settle) // once, for the worse mode in between
			synctest.Wait()
			require.Equal(t, expected(away), l.Mode(), "%05b", away)
		}
		require.Len(t, combinations, 32)
		require.Len(t, seen, 20, "each of five modes has led to each other one: %v", seen)
	})
}

func TestLadder_ARoleThatTheTierDoesNotHaveIsNotAway(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		for _, c := range []struct {
			roles []breaker.Role // all are down
			mode  breaker.Mode
		}{
			{nil, 1},
			{[]breaker.Role{breaker.Primary}, 4}, // tier 1
			{[]breaker.Role{breaker.Cache}, 1},
			{[]breaker.Role{breaker.Cache, breaker.Primary}, 5},
			{[]breaker.Role{breaker.Replica}, 1},
			{[]breaker.Role{breaker.Log, breaker.Cache}, 2},
			{[]breaker.Role{breaker.Edges, breaker.Log}, 3},
		} {
			var backends []*breaker.Backend
			for i, role := range c.roles {
				backends = append(backends, newBackend(t, fmt.Sprint(i), role, ends(errAway)))
			}
			require.Equal(t, c.mode, start(t, backends...).Mode(), "%v", c.roles)
		}
	})
}

func TestLadder_OfSeveralBackendsOfARoleAllAreNeededButOneReplica(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		mode := func(a, b error, role breaker.Role) breaker.Mode {
			return start(t, newBackend(t, "a", role, ends(a)), newBackend(t, "b", role, ends(b)),
				newBackend(t, "p", breaker.Primary, ends(errAway))).Mode()
		}
		require.Equal(t, breaker.ReadOnly, mode(errAway, nil, breaker.Replica))
		require.Equal(t, breaker.CacheOnly, mode(errAway, errAway, breaker.Replica))
		require.Equal(t, breaker.Static, mode(errAway, nil, breaker.Cache))
		require.Equal(t, breaker.CacheOnly, mode(nil, nil, breaker.Cache))
		require.Equal(t, breaker.CacheOnly, start(t, newBackend(t, "a", breaker.Primary, ends(nil)), newBackend(t, "b", breaker.Primary, ends(errAway))).Mode())
	})
}

// Whatever its backends do, the mode gets worse at once and better only after a
// second in which nothing worse was due, so it changes at most twice a second.
func TestLadder_ABackendThatComesAndGoesDoesNotMakeTheModeDoSo(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		seed := rand.Uint64()
		t.Logf("seed %d", seed)
		r := rand.New(rand.NewPCG(seed, 0))
		f := newFleet(t)
		type change struct {
			breaker.ModeChange

			at time.Time
		}
		var mu sync.Mutex
		var changes []change
		l := startWith(t, breaker.MonitorConfig{Settle: breaker.Settle, Log: slog.New(slog.DiscardHandler), Observe: func(c breaker.ModeChange) {
			mu.Lock()
			defer mu.Unlock()
			changes = append(changes, change{c, time.Now()})
		}}, f.backends...)
		flips := 0
		for began := time.Now(); time.Since(began) < 10*time.Minute; flips++ {
			i := r.IntN(5)
			if f.backends[i].Up() {
				for f.backends[i].Up() {
					_ = f.backends[i].Do(t.Context(), ends(errAway))
				}
				synctest.Wait()
				away := 0
				for j, b := range f.backends {
					if !b.Up() {
						away |= 1 << j
					}
				}
				require.GreaterOrEqual(t, l.Mode(), expected(away), "worse at once")
			}
			time.Sleep(time.Duration(r.IntN(300)) * time.Millisecond)
		}
		require.Greater(t, flips, 2000)
		time.Sleep(3 * time.Second) // it always gets well
		synctest.Wait()
		require.Equal(t, breaker.Full, l.Mode())
		mu.Lock()
		defer mu.Unlock()
		require.NotEmpty(t, changes)
		var worse time.Time // the last change to the worse
		for i, c := range changes {
			if c.To > c.From {
				worse = c.at
			} else {
				require.GreaterOrEqual(t, c.at.Sub(worse), breaker.Settle, "%d: %+v", i, c)
			}
		}
		require.Less(t, len(changes), 1200)
		t.Logf("%d flips, %d changes of the mode", flips, len(changes))
	})
}

// steps is a monitor of a primary and a log, and the modes it goes through.
func steps(t *testing.T) (set func(primary, log error), modes func() []breaker.Mode) {
	var p, l server
	primary, log := newBackend(t, "primary", breaker.Primary, p.probe), newBackend(t, "log", breaker.Log, l.probe)
	var mu sync.Mutex
	var seen []breaker.Mode
	startWith(t, breaker.MonitorConfig{Settle: breaker.Settle, Log: slog.New(slog.DiscardHandler), Observe: func(c breaker.ModeChange) {
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, c.To)
	}}, primary, log)
	put := func(s *server, b *breaker.Backend, err error) {
		s.set(err)
		for b.Up() != (err == nil) {
			_ = b.Do(t.Context(), ends(err))
			time.Sleep(10 * time.Millisecond)
		}
	}
	return func(primaryErr, logErr error) {
			put(&p, primary, primaryErr)
			put(&l, log, logErr)
		}, func() []breaker.Mode {
			mu.Lock()
			defer mu.Unlock()
			return seen
		}
}

func TestLadder_ABetterModeIsTheWorstThatWasDueMeanwhile(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		set, modes := steps(t)
		set(errAway, nil)
		set(nil, nil) // 1 is due
		set(nil, errAway)
		set(nil, nil)
		require.Equal(t, []breaker.Mode{4}, modes())
		time.Sleep(5 * time.Second)
		require.Equal(t, []breaker.Mode{4, 2, 1}, modes())
	})
}

func TestLadder_ABackendThatGoesAgainBeforeTheModeWasBetterNeverMadeIt(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		set, modes := steps(t)
		for range 20 {
			set(errAway, nil)
			set(nil, nil)
			time.Sleep(900 * time.Millisecond)
		}
		set(errAway, nil)
		time.Sleep(5 * time.Second)
		require.Equal(t, []breaker.Mode{4}, modes())
	})
}

// spooled is a spool of seven operations.
type spooled struct{}

func (spooled) Len() int              { return 7 }
func (spooled) Oldest() time.Duration { return time.Minute }
func (spooled) Full() bool            { return false }

func TestLadder_StatusShowsWhatIsAwaySinceWhenAndWhatItMeans(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		began := time.Now()
		var redis, primary server
		var worse string
		log := &logtest.Buffer{}
		l := startWith(t, breaker.MonitorConfig{Settle: breaker.Settle, Spool: spooled{}, Log: slog.New(slog.NewTextHandler(log, nil))},
			newBackend(t, "redis", breaker.Cache, redis.probe),
			newBackend(t, "postgres", breaker.Primary, primary.probe, func(c *breaker.BackendConfig) {
				c.Vital, c.Policy.TripAfter, c.Instead = true, 1, func() string { return worse }
			}))
		s := l.Status()
		require.Equal(t, breaker.Full, s.Mode)
		require.True(t, s.Ready())
		require.Equal(t, []breaker.BackendStatus{{Name: "redis", Up: true, Since: began}, {Name: "postgres", Up: true, Since: began, Vital: true}}, s.Backends)
		require.Equal(t, 7, s.Spooled)
		require.Equal(t, time.Minute, s.Oldest)

		time.Sleep(10 * time.Second)
		primary.set(errAway)
		time.Sleep(5 * time.Second)
		s = l.Status()
		require.Equal(t, breaker.CacheOnly, s.Mode)
		require.False(t, s.Ready())
		require.False(t, s.Ready("redis", "x"))
		redis.set(errAway)
		time.Sleep(5 * time.Second)
		require.False(t, l.Status().Backends[0].Up)
		require.True(t, l.Status().Ready("postgres"), "it serves without what is not vital")
		worse = "nothing at all"
		require.Equal(t, worse, l.Status().Backends[1].Means)
		redis.set(nil)
		time.Sleep(3 * time.Second)
		p := s.Backends[1]
		require.Equal(t, "less than all", p.Means)
		require.EqualValues(t, 1, p.Opened)
		require.WithinRange(t, p.Since, began.Add(10*time.Second), began.Add(11*time.Second))
		require.Equal(t, p.Since, s.Since)
		require.Equal(t, p.Since.Sub(began), s.Spent[breaker.Full])
		require.Equal(t, 15*time.Second, s.Spent[breaker.Full]+s.Spent[breaker.CacheOnly])

		primary.set(nil)
		time.Sleep(10 * time.Second)
		require.True(t, l.Status().Ready())
		for _, want := range []string{
			`msg="backend is down" backend=redis`,
			`msg="backend is down" backend=postgres means="less than all" error="probe: connection refused"`,
			`level=WARN msg="mode changed" from=1 to=4 away=[postgres] lasted=10.`,
			`msg="backend is up again" backend=postgres away=`,
			`level=INFO msg="mode changed" from=4 to=1 away=[] lasted=`,
		} {
			require.Contains(t, log.String(), want)
		}
		require.Equal(t, 8, strings.Count(log.String(), "\n"), log.String())
	})
}

func TestLadder_NoneIsInFullOperation(t *testing.T) {
	var l *breaker.Monitor
	require.Equal(t, breaker.Full, l.Mode())
	require.True(t, l.Status().Ready())
}

func TestStart_OutOfRange(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	_, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Log: log})
	require.ErrorIs(t, err, likes.ErrInvalid)
	a, b := newBackend(t, "a", breaker.Cache, ends(nil)), newBackend(t, "a", breaker.Log, ends(nil))
	_, err = breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Log: log, Settle: 1}, a, b)
	require.ErrorContains(t, err, `two backends are called "a"`)
}

// TestLadder_OfPartsOneThatIsUpIsNoWorseThanReadOnly: while one database is up, the mode is no worse than read-only.
func TestLadder_OfPartsOneThatIsUpIsNoWorseThanReadOnly(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var servers [2]server
		var parts []*breaker.Backend
		for i := range servers {
			b, err := breaker.NewBackend(breaker.BackendConfig{
				Name: fmt.Sprint(i), Role: breaker.Primary, Part: true, Means: "a part is away", Policy: breaker.CounterDBPolicy(), Probe: servers[i].probe,
			})
			require.NoError(t, err)
			parts = append(parts, b)
		}
		l := start(t, parts...)
		want := func(mode breaker.Mode, first, second error) {
			t.Helper()
			servers[0].set(first)
			servers[1].set(second)
			time.Sleep(10 * time.Second)
			require.Equal(t, mode, l.Mode())
		}
		want(breaker.Full, nil, nil)
		want(breaker.ReadOnly, errAway, nil)
		want(breaker.CacheOnly, errAway, errAway)
		want(breaker.ReadOnly, nil, errAway)
		want(breaker.Full, nil, nil)
	})
}

func TestLadder_ABackendIsBackAnEighthOfASecondAfterItAnswers(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		f := newFleet(t)
		start(t, f.backends...)
		for range 50 {
			f.to(t, 1)
			time.Sleep(50*time.Millisecond + rand.N(time.Second))
			f.servers[0].set(nil)
			time.Sleep(126 * time.Millisecond)
			require.True(t, f.backends[0].Up())
		}
	})
}
