package usersets_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/bubbletest"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/internal/usersets"
)

const (
	life = 2 * time.Second
	page = 50
)

// database has so many edges of every user: likes of the even items, unlikes of the odd ones.
type database struct {
	edges  int
	life   time.Duration
	err    error
	during func()
	reads  int
	*usersets.Cache
}

func (d *database) read(_ context.Context, c likes.Counter, user likes.UserID, limit int) (all []store.SlotEdge, _ time.Duration, _ error) {
	d.reads++
	if during := d.during; during != nil {
		d.during = nil
		during()
	}
	for id := min(d.edges, limit); id > 0; id-- {
		all = append(all, store.SlotEdge{
			Edge:     likes.Edge{Counter: c, User: user, Item: likes.Item{Type: 1, ID: likes.ItemID(id)}},
			Register: likes.Register{Liked: id%2 == 0, Clock: likes.Clock(id), LikedAt: time.Unix(int64(id), 0).UTC()},
		})
	}
	return all, d.life, d.err
}

func (d *database) ask(t *testing.T, user likes.UserID, n int) *usersets.Set {
	set, _ := d.Get(t.Context(), likes.Likes, user, n, 1)
	return set
}

func on(t *testing.T, edges int, test func(*testing.T, *database)) {
	bubbletest.Run(t, func(t *testing.T) {
		d := &database{edges: edges, life: time.Hour}
		d.Cache = usersets.New(usersets.Config{Bytes: 100_000, Life: life, MinDemand: usersets.MinDemand}, d.read)
		test(t, d)
	})
}

func TestASetHasEveryRegister(t *testing.T) {
	on(t, 30, func(t *testing.T, d *database) {
		set := d.ask(t, 1, 2*page)
		for id := likes.ItemID(1); id <= 30; id++ {
			want := likes.Register{Liked: id%2 == 0, Clock: likes.Clock(id), LikedAt: time.Unix(int64(id), 0).UTC()}
			require.Equal(t, want, set.Register(likes.Item{Type: 1, ID: id}))
			require.Zero(t, set.Register(likes.Item{Type: 2, ID: id}))
		}
		require.Zero(t, set.Register(likes.Item{Type: 1, ID: 31}))
	})
}

func TestOnlyWhoAsksOftenGetsASet(t *testing.T) {
	on(t, 30, func(t *testing.T, d *database) {
		for range 5 {
			require.Nil(t, d.ask(t, 1, page))
			time.Sleep(3 * life)
		}
		require.Zero(t, d.reads)
		require.Nil(t, d.ask(t, 1, page))
		for range 10 {
			require.NotNil(t, d.ask(t, 1, page))
		}
		require.Equal(t, 1, d.reads)
	})
}

func TestAnIncompleteSetIsNeverUsed(t *testing.T) {
	on(t, 1000, func(t *testing.T, d *database) {
		require.Nil(t, d.ask(t, 1, 2*page), "more edges than the demand pays for")
		require.Nil(t, d.ask(t, 1, 2*page))
		require.Equal(t, 1, d.reads)
		require.True(t, d.ask(t, 1, 10*page).Register(likes.Item{Type: 1, ID: 1000}).Liked)

		d.edges, d.reads = 1_000_000, 0
		for range 100 {
			require.Nil(t, d.ask(t, 2, 10*page))
		}
		require.Equal(t, 1, d.reads, "too many to keep")
	})
}

func TestASetEnds(t *testing.T) {
	edge := likes.Edge{Counter: likes.Likes, User: 1, Item: likes.Item{Type: 1, ID: 99}}
	evict := func(t *testing.T, d *database) {
		for user := range likes.UserID(1000) {
			d.ask(t, 2+user, 1)
		}
	}
	for name, end := range map[string]func(*testing.T, *database){
		"with its life":                 func(t *testing.T, d *database) { d.ask(t, 1, 2*page); time.Sleep(life) },
		"with the life that it came in": func(t *testing.T, d *database) { d.life = life / 2; d.ask(t, 1, 2*page); time.Sleep(life / 2) },
		"counted from its read's start": func(t *testing.T, d *database) {
			d.during = func() { time.Sleep(life / 4) }
			d.ask(t, 1, 2*page)
			time.Sleep(life - life/4)
		},
		"with a write":                  func(t *testing.T, d *database) { d.ask(t, 1, 2*page); d.Expire(edge) },
		"with a write while it is read": func(t *testing.T, d *database) { d.during = func() { d.Expire(edge) }; d.ask(t, 1, 2*page) },
		"with its epoch":                func(t *testing.T, d *database) { d.Get(t.Context(), likes.Likes, 1, 2*page, 0) },
		"when memory is short":          func(t *testing.T, d *database) { d.ask(t, 1, 2*page); evict(t, d) },
		"before it began, by an error":  func(t *testing.T, d *database) { d.err = errors.New("down"); require.Nil(t, d.ask(t, 1, 2*page)) },
	} {
		t.Run(name, func(t *testing.T) {
			on(t, 30, func(t *testing.T, d *database) {
				end(t, d)
				require.Equal(t, 1, d.reads)
				require.Nil(t, d.ask(t, 1, 1))
			})
		})
	}
}

// feed is a [usersets.Feed] that is set by hand.
type feed struct {
	wrote  func(likes.Edge)
	since  time.Time
	behind bool
}

func (f *feed) Tell(wrote func(likes.Edge))  { f.wrote = wrote }
func (f *feed) Following() (time.Time, bool) { return f.since, !f.behind }

func TestAFeedKeepsTheSetOfAUserWhoDoesNotWrite(t *testing.T) {
	const lag = time.Second // of the database
	own, other := likes.Edge{Counter: likes.Likes, User: 1}, likes.Edge{Counter: likes.Likes, User: 2}
	for name, c := range map[string]struct {
		known         time.Duration // for how long the user is known before the read
		before, after func(*feed)
		lives         time.Duration
	}{
		"no write":                          {known: 2 * lag, lives: 10 * time.Second},
		"another user's write":              {known: 2 * lag, after: func(f *feed) { f.wrote(other) }, lives: 10 * time.Second},
		"a write after the read":            {known: 2 * lag, after: func(f *feed) { f.wrote(own) }, lives: life},
		"a write that the database lacked":  {known: 2 * lag, before: func(f *feed) { f.wrote(own) }, lives: life},
		"a user who may have just written":  {known: lag / 2, lives: life},
		"a feed that is behind":             {known: 2 * lag, after: func(f *feed) { f.behind = true }, lives: life},
		"a feed that may have missed a bit": {known: 2 * lag, before: func(f *feed) { f.since = time.Now() }, lives: life},
	} {
		t.Run(name, func(t *testing.T) {
			on(t, 30, func(t *testing.T, d *database) {
				f := &feed{since: time.Now()}
				d.life = life
				d.Cache = usersets.New(usersets.Config{Bytes: 100_000, Life: life, MinDemand: usersets.MinDemand, Feed: f, Staleness: life + lag}, d.read)
				d.ask(t, 1, page)
				time.Sleep(c.known)
				if c.before != nil {
					c.before(f)
				}
				began := time.Now()
				require.NotNil(t, d.ask(t, 1, page))
				if c.after != nil {
					c.after(f)
				}
				for d.reads == 1 && time.Since(began) < time.Minute {
					time.Sleep(life / 4)
					require.NotNil(t, d.ask(t, 1, page), "the pages have paid for the next read")
				}
				require.Equal(t, c.lives, time.Since(began))
			})
		})
	}
}
