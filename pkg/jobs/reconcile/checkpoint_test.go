package reconcile_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
)

// A large has this many counters, stripes and likes. A page of any of them takes it a second.
const largeRows = 30_000

// large is a store that is scanned in two passes. None of its likes has a text id.
type large struct {
	store.Auditor
	store.Walker
	epoch likes.Epoch
	note  string

	pages, stopAt int
	killed        bool // the stop allows no last write
	notices       []string
	last          map[string]reconcile.Status
}

func (l *large) Note(context.Context, string) (string, error) { return l.note, nil }

func (l *large) SetNote(_ context.Context, _, text string) error {
	if !l.killed || l.pages != l.stopAt {
		l.note = text
	}
	return nil
}

func (l *large) read() error {
	if l.pages == l.stopAt {
		return context.Canceled
	}
	<-time.After(time.Second)
	l.pages++
	return nil
}

func (*large) Estimate(context.Context) (int64, error)                     { return largeRows, nil }
func (*large) EstimateSecondPass(context.Context) (int64, error)           { return largeRows, nil }
func (*large) EstimateEdges(context.Context, likes.Counter) (int64, error) { return largeRows, nil }
func (*large) InSecondPass(k store.Key) bool                               { return k.Item.ID >= largeRows }

func (l *large) Audit(_ context.Context, after store.Key, limit int) (a store.Audit, _ error) {
	if !l.InSecondPass(after) {
		a.Checked = limit
	}
	if next := int64(after.Item.ID) + int64(limit); next < 2*largeRows {
		a.Next = key(next)
	}
	return a, l.read()
}

func (l *large) WalkEdges(_ context.Context, after likes.Edge, limit int) (page store.EdgePage, _ error) {
	page.Members = make([]likes.Member, limit)
	if next := after.User + likes.UserID(limit); next < largeRows {
		page.Next.User = next
	}
	return page, l.read()
}

const largePages = 2*largeRows/500 + largeRows/likes.MaxPage

// scan stops before the given page, unless that is negative.
func (l *large) scan(t *testing.T, stopAt int, c reconcile.Config) {
	t.Helper()
	l.pages, l.stopAt, l.notices = 0, stopAt, nil
	l.last = map[string]reconcile.Status{}
	c.PerSecond = 1000
	c.Notify = func(text string) { l.notices = append(l.notices, text) }
	c.Report = func(s reconcile.Status) { l.last[s.Unit] = s }
	c.Checkpoints = &reconcile.Checkpoints{Notes: l, Epochs: func(context.Context) ([]likes.Epoch, error) { return []likes.Epoch{l.epoch}, nil }}
	c.IDs = func(context.Context) (reconcile.LostIDs, store.Walker, error) {
		none := func(context.Context, []int64) ([]ids.Entry, error) { return nil, nil }
		return reconcile.LostIDs{Text: ids.Text{Users: true}, Names: none}, l, nil
	}
	walk, err := reconcile.New(l, c, nil)
	require.NoError(t, err)
	sum, err := walk.Run(t.Context())
	if stopAt >= 0 {
		require.ErrorIs(t, err, context.Canceled)
		return
	}
	require.NoError(t, err)
	require.Equal(t, reconcile.Summary{Checked: largeRows, LostIDs: largeRows}, sum)
}

func TestAFullScanResumesInEachStep(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		for _, stopAt := range []int{0, 1, 59, 60, 61, 119, 120, 121, largePages - 1} {
			for killed, repeated := range map[bool]int{false: 0, true: 11} {
				l := &large{killed: killed}
				l.scan(t, stopAt, reconcile.Config{})
				l.scan(t, -1, reconcile.Config{})
				require.LessOrEqual(t, stopAt+l.pages, largePages+repeated, "stopped at page %d, killed: %t", stopAt, killed)
				require.Empty(t, l.note)
			}
		}
	})
}

func TestAFullScanResumesOnlyWhereThatIsSafe(t *testing.T) {
	const stopAt = 40
	restart := func(l *large) { l.epoch++ }
	for name, c := range map[string]struct {
		between func(*large)
		config  reconcile.Config
		skipped int
	}{
		"a restart":           {restart, reconcile.Config{}, 0},
		"a restart, --resume": {restart, reconcile.Config{Start: reconcile.Resume}, stopAt},
		"two days":            {func(*large) { <-time.After(48 * time.Hour) }, reconcile.Config{}, 0},
		"--restart":           {func(*large) {}, reconcile.Config{Start: reconcile.Restart}, 0},
		"a dry run":           {func(*large) {}, reconcile.Config{DryRun: true}, 0},
		"a damaged note":      {func(l *large) { l.note = `{"Step":9}` }, reconcile.Config{Start: reconcile.Resume}, 0},
		"a second thought": {func(l *large) {
			restart(l)
			l.scan(t, 20, reconcile.Config{})
			require.Contains(t, l.notices[0], "a database was restarted or restored; to resume it anyway")
		}, reconcile.Config{Start: reconcile.Resume}, stopAt},
	} {
		bubbletest.Run(t, func(t *testing.T) {
			l := &large{}
			l.scan(t, stopAt, reconcile.Config{})
			c.between(l)
			l.scan(t, -1, c.config)
			require.Equal(t, largePages-c.skipped, l.pages, name)
			require.Equal(t, c.config.DryRun, l.note != "", name)
		})
	}
}

// drifted is a store in which every counter is wrong.
type drifted struct{ store.Auditor }

func (drifted) Estimate(context.Context) (int64, error) { return 1, nil }

func (drifted) Audit(context.Context, store.Key, int) (store.Audit, error) {
	return store.Audit{Checked: 1, Drifts: []store.Drift{{Key: key(1), Stored: 9}}}, nil
}

func TestAFullScanStartsOverAfterADryRunHasFoundADifference(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		l := &large{}
		dryRun := func() {
			c := reconcile.Config{DryRun: true, PerSecond: 1000, Checkpoints: &reconcile.Checkpoints{Notes: l}}
			walk, err := reconcile.New(drifted{}, c, func(reconcile.Found) error { return nil })
			require.NoError(t, err)
			_, err = walk.Run(t.Context())
			require.NoError(t, err)
		}
		dryRun()
		require.Empty(t, l.note)
		l.scan(t, 40, reconcile.Config{})
		dryRun()
		l.scan(t, -1, reconcile.Config{})
		require.Equal(t, largePages, l.pages)
		require.Contains(t, l.notices[0], "a dry run has found differences")
	})
}

func TestAFullScanAnnouncesAndReportsTheWorkThatIsLeft(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		l := &large{}
		l.scan(t, 20, reconcile.Config{})
		require.Contains(t, l.notices[0], "at --max-rate 1000 this takes 33s or more, for about\n  30000 counters\n")
		l.scan(t, -1, reconcile.Config{})
		require.Regexp(t, `(?s)which had compared 10000 counters.* 23s or more.* 20000 counters.* 30000 partitions.* 30000 likes`, strings.Join(l.notices, "\n"))
		require.Len(t, l.last, 3)
		for unit, s := range l.last {
			require.InDelta(t, s.Total, s.Done, likes.MaxPage, unit)
		}
	})
}
