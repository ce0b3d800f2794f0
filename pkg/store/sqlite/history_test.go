package sqlite

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/longtest"
)

const (
	historyItems = 6
	historyUsers = 4
)

// history records one writer's transactions, and the reads beside them. The state of its model is the number of
// transactions so far. A read must equal the file as plain scans found it after that transaction.
type history struct {
	t *testing.T
	s *Store
	// These fields belong to the writer.
	rand       *rand.Rand
	files      []rowSet
	failCommit bool

	firstUser atomic.Int64 // those before are erased
	clock     atomic.Int64
	mu        sync.Mutex
	ops       []porcupine.Operation
}

func TestPagesAreLinearizable(t *testing.T) {
	for name, entries := range map[string]int64{"tiny caps": 8, "room for all": 1000} {
		t.Run(name, func(t *testing.T) {
			seed := longtest.Seed() + uint64(entries)
			h := &history{t: t, s: openForPages(t), rand: rand.New(rand.NewPCG(seed, 0))}
			h.s.memory = newMemory(cacheSizes{counts: entries * weightBytes, users: entries * weightBytes})
			h.firstUser.Store(1)
			h.files = []rowSet{scanFile(t, h.s)}
			w, hooks := h.s.hooks(t)
			hooks.RegisterCommitHook(func() int32 { return h.duringCommit(w) })

			h.run(seed, longtest.Pick(400, 4000))

			require.True(t, porcupine.CheckOperations(h.model(), h.ops), "the history is not linearizable")
			last := h.files[len(h.files)-1]
			for user := range h.firstUser.Load() + historyUsers {
				q := pageOf(likes.UserID(user), posts(historyItems)...)
				require.Equal(t, last.of(q), mustRead(t, h.s, q))
			}
		})
	}
}

func (h *history) run(seed uint64, steps int) {
	const readers, readsPerStep = 3, 6
	turns := make(chan struct{}, readsPerStep)
	var reading sync.WaitGroup
	for n := range uint64(readers) {
		reading.Go(func() {
			r := rand.New(rand.NewPCG(seed, 1+n))
			for range turns {
				h.read(h.t.Context(), h.page(r), h.page(r))
				h.readFile(h.page(r).CountsOf[0])
			}
		})
	}
	defer func() {
		close(turns)
		reading.Wait()
	}()
	for range steps {
		for range readsPerStep {
			turns <- struct{}{}
		}
		// Commit in the middle of a read. No page has had this item, so the read needs the file.
		q := h.page(h.rand)
		q.CountsOf = append(q.CountsOf, post(h.clock.Add(1)+1000))
		h.read(beforeQuery{h.t.Context(), sync.OnceFunc(h.write)}, q, h.page(h.rand))
	}
}

// beforeQuery calls a function when a read waits for its connection, which is after it has looked in the memory.
type beforeQuery struct {
	context.Context
	call func()
}

func (c beforeQuery) Done() <-chan struct{} {
	c.call()
	return c.Context.Done()
}

// duringCommit reads the old rows at the last moment. They must not be in memory when the new ones become visible.
func (h *history) duringCommit(w *conn) (refuse int32) {
	h.read(h.t.Context(), pageOf(h.user(h.rand), posts(historyItems)...))
	if slices.ContainsFunc(w.written.items, h.s.hasItem) || slices.ContainsFunc(w.written.users, h.s.hasUser) {
		h.t.Error("an entry is in memory during its commit")
	}
	return int32(number01(h.failCommit))
}

func (h *history) user(r *rand.Rand) likes.UserID {
	return likes.UserID(h.firstUser.Load() + r.Int64N(historyUsers))
}

func (h *history) page(r *rand.Rand) *store.PageQuery {
	items := make([]likes.Item, 1+r.IntN(4))
	for i := range items {
		items[i] = post(1 + r.Int64N(historyItems))
	}
	return pageOf(h.user(r), items...)
}

// record adds an operation that ends now. A read passes a function that says whether a state of the file explains it.
func (h *history) record(began int64, explains func(rowSet) bool) {
	op := porcupine.Operation{Call: began, Return: h.clock.Add(1), Output: explains}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, op)
}

func (h *history) model() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, _, output any) (bool, any) {
			n, _ := state.(int)
			explains, _ := output.(func(rowSet) bool)
			if explains == nil {
				return true, n + 1
			}
			return explains(h.files[n]), n
		},
	}
}

func (h *history) read(ctx context.Context, queries ...*store.PageQuery) {
	began := h.clock.Add(1)
	out := make([]store.PageResult, len(queries))
	if err := h.s.ReadPages(ctx, queries, out); err != nil {
		h.t.Error(err)
	}
	h.record(began, func(file rowSet) bool {
		return slices.EqualFunc(queries, out, func(q *store.PageQuery, r store.PageResult) bool { return maps.Equal(file.of(q), rowsOf(q, r)) })
	})
}

// readFile bypasses the memory, as lists do. No later page may be older.
func (h *history) readFile(item likes.Item) {
	began := h.clock.Add(1)
	out := make([]store.CountRow, 1)
	if err := h.s.Counts(h.t.Context(), likes.Likes, []likes.Item{item}, out); err != nil {
		h.t.Error(err)
	}
	h.record(began, func(file rowSet) bool { return file[likes.Edge{Counter: likes.Likes, Item: item}].count == out[0] })
}

// write makes one random change. Each has at most one transaction that pages can notice.
func (h *history) write() {
	changes := []func(context.Context) error{
		h.like, h.like, h.like, h.like, h.replay, h.replay, h.replay, h.view, h.setTotal, h.erase, h.repair, h.repair, h.rare,
	}
	h.failCommit = h.rand.IntN(8) == 0
	began := h.clock.Add(1)
	err := changes[h.rand.IntN(len(changes))](h.t.Context())
	h.record(began, nil)
	if !h.failCommit {
		require.NoError(h.t, err)
	}
	h.files = append(h.files, scanFile(h.t, h.s))
}

func (h *history) key(counters ...likes.Counter) store.Key {
	return store.Key{Counter: counters[h.rand.IntN(len(counters))], Item: post(1 + h.rand.Int64N(historyItems))}
}

func (h *history) edgeWrite() store.Write {
	k := h.key(likes.Likes, likes.Saves)
	at := likes.ClockEpoch().Add(time.Duration(len(h.files)) * time.Hour)
	edge := likes.Edge{Counter: k.Counter, Item: k.Item, User: h.user(h.rand)}
	return store.Write{Edge: edge, Liked: h.rand.IntN(3) > 0, Clock: likes.ClockAt(at, 1), LikedAt: at}
}

func (h *history) like(ctx context.Context) error {
	return h.s.Commit(ctx, store.Commit{Writes: []store.Write{h.edgeWrite()}}, make([]store.Written, 1))
}

// replay writes as imports, retractions and merges of items do. Sometimes the user gets too many edges for the memory.
func (h *history) replay(ctx context.Context) error {
	items := posts(historyItems)
	if h.rand.IntN(12) == 0 {
		items = posts(maxReactions + 1)
	}
	writes := slices.Repeat([]store.Write{h.edgeWrite()}, len(items))
	for i, item := range items {
		writes[i].Edge.Item = item
	}
	return h.s.Commit(ctx, store.Commit{Replay: true, Writes: writes}, make([]store.Written, len(writes)))
}

func (h *history) view(ctx context.Context) error {
	add := store.Add{Key: h.key(likes.Views), At: time.Now()}
	copy(add.Event[:], fmt.Sprint(len(h.files)))
	return h.s.Add(ctx, []store.Add{add}, nil, make([]store.Added, 1))
}

func (h *history) setTotal(ctx context.Context) error {
	_, err := h.s.SetStartingTotals(ctx, []store.StartingTotal{{Key: h.key(likes.Views), N: h.rand.Int64N(100)}})
	return err
}

// erase takes a step in erasing the first user. Every other user is merged into the next instead.
func (h *history) erase(ctx context.Context) error {
	user := likes.UserID(h.firstUser.Load())
	var into likes.UserID
	if user%2 == 0 {
		into = user + 1
	}
	if err := h.s.BeginErase(ctx, []likes.UserID{user}, into); err != nil {
		return err
	}
	e, err := h.s.StepErase(ctx, user, 4+h.rand.IntN(20))
	if !e.Finished.IsZero() {
		h.firstUser.Add(1)
	}
	return err
}

func (h *history) repair(ctx context.Context) error {
	_, err := h.s.Repair(ctx, h.key(likes.Likes))
	return err
}

// rare makes one of the changes of a migration or a restore. Most leave counts for repair to correct.
func (h *history) rare(ctx context.Context) error {
	item := int64(h.key(likes.Likes).Item.ID)
	copyRow := func(t *tables.Table, values [9]int64) error {
		return h.s.Tables().Write(ctx, tables.Batch{Table: t, Put: []tables.Row{{N: values}}})
	}
	switch h.rand.IntN(6) {
	case 0:
		return copyRow(tables.Counters, [9]int64{int64(likes.Likes), 1, item, 50, 1})
	case 1:
		return copyRow(tables.Edges, [9]int64{int64(likes.Likes), 1, item, int64(h.user(h.rand)), 1, 1, 1})
	case 2:
		return h.s.drain(ctx, dropSomeEdges, int64(likes.Likes))
	case 3:
		return h.s.drain(ctx, dropSomeCounters, int64(likes.Likes))
	case 4:
		return h.s.Tables().Adopt(ctx, h.s.hashKey)
	default:
		return h.rewind(ctx)
	}
}

func (h *history) rewind(ctx context.Context) error {
	err := h.s.write(ctx, "advance the log", func(ctx context.Context, w *conn) error {
		return w.exec(ctx, "INSERT OR REPLACE INTO likectl_log (topic, partition, next) VALUES ('likes', 0, 9)", 1)
	})
	if err != nil {
		return err
	}
	return h.s.Rewind(ctx, "likes", 0, 1)
}
