package tiertools

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/slots"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
)

// slotsFixture runs the command on two real databases and an in-memory log without aggregators.
type slotsFixture struct {
	dbs  []*postgres.Store
	dsns []string
	log  store.Log
	// stripes is positive from tier 4 on.
	stripes int
}

func newSlotsFixture(t *testing.T) *slotsFixture {
	t.Helper()
	s := &slotsFixture{log: storetest.NewMemoryLog(4)}
	maps := make([]store.SlotMaps, 0, 2)
	for range 2 {
		dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_slots", postgres.SchemaUp)
		db, err := postgres.Open(t.Context(), postgres.Config{DSN: dsn, MaxConns: 4, Writers: 1, StatementTimeout: 10 * time.Second})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		s.dbs, s.dsns, maps = append(s.dbs, db), append(s.dsns, dsn), append(maps, db)
	}
	require.NoError(t, slots.New(maps, store.SlotMap{}).Begin(t.Context()))
	return s
}

func (s *slotsFixture) open(_ context.Context, _ config.Config, log bool) (*slots.Mover, []string, func(context.Context) error, error) {
	m := &slots.Mover{First: s.dbs[0], Topic: "likes", Settle: time.Millisecond, Stripes: s.stripes}
	if log {
		m.Log = s.log
	}
	names := make([]string, len(s.dbs))
	for i, db := range s.dbs {
		m.Databases, names[i] = append(m.Databases, db), db.String()
	}
	return m, names, func(context.Context) error { return nil }, nil
}

func (s *slotsFixture) like(t *testing.T, item likes.Item, users ...likes.UserID) {
	t.Helper()
	ws := make([]store.Write, len(users))
	for i, u := range users {
		ws[i] = store.Write{Edge: likes.Edge{Counter: likes.Likes, Item: item, User: u}, Liked: true, Clock: likes.ClockAt(time.Now(), 1), LikedAt: time.Now()}
	}
	require.NoError(t, s.dbs[0].Commit(t.Context(), store.Commit{Replay: true, Writes: ws}, make([]store.Written, len(ws))))
}

// TestSlotsAreListedAndMoved also names the target by its address, and checks the report of differences.
func TestSlotsAreListedAndMoved(t *testing.T) {
	s := newSlotsFixture(t)
	ctx := t.Context()
	item := likes.Item{Type: 1, ID: 1} // in slot 149
	s.like(t, item, 1, 2, 3)
	s.like(t, likes.Item{Type: 1, ID: 2}, 1) // in slot 103
	o := slotsOptions{Output: cli.JSON, To: s.dbs[1].String(), MaxFrozen: 1_000_000}
	o.Slots[149], o.Slots[150] = true, true

	listed := func() (l slotList) {
		t.Helper()
		var out bytes.Buffer
		require.NoError(t, listSlots(ctx, &out, s.open, slotsOptions{Output: cli.JSON}))
		require.NoError(t, json.Unmarshal(out.Bytes(), &l))
		return l
	}
	l := listed()
	require.Equal(t, "0-255", l.Databases[0].Slots)
	require.EqualValues(t, 4, *l.Databases[0].Edges)
	require.Positive(t, *l.Databases[0].Bytes)
	require.Empty(t, l.Databases[1].Slots)
	require.Zero(t, *l.Databases[1].Bytes)

	o.DryRun = true
	var out, talk bytes.Buffer
	require.NoError(t, moveSlots(ctx, &out, &talk, s.open, o))
	var plan []plannedMove
	require.NoError(t, json.Unmarshal(out.Bytes(), &plan))
	require.Len(t, plan, 1)
	require.Equal(t, "149-150", plan[0].Slots)
	require.EqualValues(t, 3, plan[0].Edges)
	require.Equal(t, l, listed(), "a dry run changes nothing")
	out.Reset()
	s.stripes = 2
	require.NoError(t, moveSlots(ctx, &out, &talk, s.open, o))
	require.Contains(t, out.String(), `"counters":1,"edges":0`, "tier 4 moves no edges")
	s.stripes = 0

	o.DryRun = false
	conn, err := pgx.Connect(ctx, s.dsns[0])
	require.NoError(t, err)
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	_, err = conn.Exec(ctx, "update counters set count = 7 where item_id = 1")
	require.NoError(t, err)
	err = moveSlots(ctx, &out, &talk, s.open, o)
	require.Equal(t, cli.Difference, cli.CodeOf(err), "%v", err)
	require.ErrorContains(t, err, "counters of slot 149")
	l = listed()
	require.Equal(t, "0-255", l.Databases[0].Slots)
	require.NotNil(t, l.Move)
	require.Equal(t, cli.Failure, cli.CodeOf(cleanSlots(ctx, &out, s.open, slotsOptions{})), "a move is under way")

	_, err = s.dbs[0].Repair(ctx, store.Key{Counter: likes.Likes, Item: item})
	require.NoError(t, err)
	out.Reset()
	o.To = "1"
	require.NoError(t, moveSlots(ctx, &out, &talk, s.open, o))
	var done []moved
	require.NoError(t, json.Unmarshal(out.Bytes(), &done))
	require.Len(t, done, 1)
	require.EqualValues(t, 3, done[0].Edges)
	require.EqualValues(t, 3, done[0].Registers)
	require.Contains(t, talk.String(), "compare")
	l = listed()
	require.Equal(t, "0-148,151-255", l.Databases[0].Slots)
	require.Equal(t, "149-150", l.Databases[1].Slots)
	require.EqualValues(t, 3, *l.Databases[1].Edges)
	require.Nil(t, l.Move)

	out.Reset()
	o.Output = cli.Table
	require.NoError(t, moveSlots(ctx, &out, &talk, s.open, o))
	require.Contains(t, out.String(), "nothing to move")
	out.Reset()
	require.NoError(t, moveSlots(ctx, &out, &talk, s.open, slotsOptions{Abort: true}))
	require.Contains(t, out.String(), "no move is under way")
	err = cleanSlots(ctx, &out, s.open, slotsOptions{Output: cli.Table})
	require.ErrorIs(t, err, likes.ErrNotYet)
	require.Equal(t, cli.Failure, cli.CodeOf(err))
	out.Reset()
	require.NoError(t, cleanSlots(ctx, &out, s.open, slotsOptions{Output: cli.Table, DryRun: true}))
	require.Contains(t, out.String(), "149-150")
	for _, to := range []string{"2", "-1", "elsewhere"} {
		o.To = to
		require.Equal(t, cli.Usage, cli.CodeOf(moveSlots(ctx, &out, &talk, s.open, o)), to)
	}
}

func TestSpreadItemsFollowTheirSlots(t *testing.T) {
	s, ctx := newSlotsFixture(t), t.Context()
	item := likes.Item{Type: 1, ID: 1} // in slot 149
	_, _, err := s.dbs[0].PutItem(ctx, store.ItemChange{Item: item})
	require.NoError(t, err)
	run := func(command func(context.Context, io.Writer, io.Writer, moverOpener, slotsOptions) error, o slotsOptions, home int, state string) string {
		t.Helper()
		var out, listed bytes.Buffer
		o.Slots[149] = true
		require.NoError(t, command(ctx, &out, io.Discard, s.open, o))
		require.NoError(t, listSlots(ctx, &listed, s.open, slotsOptions{Fast: true}))
		require.Contains(t, listed.String(), state)
		for n, db := range s.dbs {
			has, err := db.Contents(ctx)
			require.NoError(t, err)
			require.Equal(t, n == home, has.Items, "database %d", n)
		}
		return out.String()
	}
	run(moveSlots, slotsOptions{To: "1"}, 0, inFirst)
	require.Regexp(t, `149 +0 +1\s+dry run`, run(spreadSlots, slotsOptions{DryRun: true}, 0, inFirst))
	require.JSONEq(t, `{"moves":[{"slots":"149","source":0,"target":1}],"rows":1}`, run(spreadSlots, slotsOptions{Output: cli.JSON}, 1, bySlot))
	run(moveSlots, slotsOptions{To: "0"}, 0, bySlot)
	run(moveSlots, slotsOptions{To: "1"}, 1, bySlot)
	require.Contains(t, run(spreadSlots, slotsOptions{Undo: true}, 0, inFirst), inFirst)

	require.NoError(t, s.dbs[0].Tables().SetNote(ctx, "profile", `{"tier":5,"regions":["us","eu"]}`))
	err = spreadSlots(ctx, io.Discard, io.Discard, s.open, slotsOptions{})
	require.ErrorContains(t, err, "tier 5")
	require.Equal(t, cli.Usage, cli.CodeOf(err))
}
