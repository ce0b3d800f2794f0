package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// fencedCode is the SQLSTATE that likectl_advance raises for a lost lease.
	fencedCode = "LK001"
	// minFirst is the number of first-time likes at which a separate insert becomes cheaper than the upsert.
	minFirst = 16
	// hintPause is how long store.Write.First, the hint that an edge is new, is ignored after it has proved wrong.
	// Wrong hints come in series, because every hint is wrong while log records are applied a second time. Each
	// failure costs a transaction and makes Postgres log an error.
	hintPause = 2 * time.Second
)

// CommitWindow implements [store.Ledger] in one round trip. The pipelined statements form one implicit transaction.
func (s *Store) CommitWindow(ctx context.Context, w store.Window) (store.Committed, error) {
	if err := cmp.Or(w.Check(), check(w.Writes)); err != nil {
		return store.Committed{}, err
	}
	first, rest := s.splitNewLikes(w.Writes)
	done, err := s.commitWindow(ctx, w, first, rest)
	if len(first) > 0 && wrongHint(err) {
		s.hintsFrom.Store(time.Now().Add(hintPause).UnixNano())
		done, err = s.commitWindow(ctx, w, nil, w.Writes)
	}
	var refused *pgconn.PgError
	if errors.As(err, &refused) && refused.Code == fencedCode {
		return store.Committed{}, likes.Errorf(likes.ErrFenced, "apply a window of topic %s to %s: not held as it says, nothing was applied: %w", w.Topic, s.place, refused)
	}
	if err != nil {
		return store.Committed{}, err
	}
	return done, nil
}

// splitNewLikes separates the likes that are marked as new (store.Write.First) from the other writes. It returns all writes in
// rest if there are too few new likes, or if a hint was wrong recently.
func (s *Store) splitNewLikes(ws []store.Write) (first, rest []store.Write) {
	if len(ws) < minFirst || time.Now().UnixNano() < s.hintsFrom.Load() {
		return nil, ws
	}
	first = make([]store.Write, 0, len(ws))
	for _, w := range ws {
		if w.First && w.Liked {
			first = append(first, w)
		} else {
			rest = append(rest, w)
		}
	}
	if len(first) < minFirst {
		return nil, ws
	}
	return first, rest
}

// wrongHint reports whether firstSQL failed because an edge already exists or its user is erased. The transaction was
// then rolled back.
func wrongHint(err error) bool {
	pgErr, ok := rolledBack(err)
	return ok && (pgErr.Code == "23505" || pgErr.Code == "22012") // unique_violation, division_by_zero
}

func (s *Store) commitWindow(ctx context.Context, w store.Window, first, rest []store.Write) (done store.Committed, err error) {
	var all [3]*params
	for i := range all {
		all[i] = s.params.Get().(*params) //nolint:forcetypeassert // the pool holds only *params
		all[i].reset()
	}
	inserts, writes, adds := all[0], all[1], all[2]
	defer func() {
		s.params.Put(inserts)
		s.params.Put(writes)
		s.params.Put(adds)
	}()

	s.encode(inserts, store.Commit{Replay: true, Writes: first})
	counting := firstCountsStatement
	if len(rest) > 0 {
		counting = windowStatement
		s.encode(writes, store.Commit{Replay: true, Writes: rest})
	}
	encodeSums(writes, first)
	encodeAdds(adds, w.Adds)

	err = s.write(ctx, fmt.Sprintf("apply %d edges and %d events of the log", len(w.Writes), len(w.Adds)),
		func(p *params) { encodeAdvances(p, w) },
		func(ctx context.Context, p *params) error {
			return s.withServer(ctx, func(on session) error {
				done = store.Committed{Changed: done.Changed[:0], Applied: len(first)}
				batch := on.pipeline()
				batch.add(advanceStatement, p)
				if len(first) > 0 {
					batch.add(firstStatement, inserts)
				}
				if len(w.Writes) > 0 {
					batch.add(counting, writes)
				}
				if len(w.Adds) > 0 {
					batch.add(windowAddStatement, adds)
				}
				return on.window(ctx, batch, &done, func(v [][]byte) store.Counted { return store.Counted{Key: keyOf(v), N: bigint(v[3])} })
			})
		})
	return done, err
}

// encodeSums appends parameters that list each counter in ws with its number of writes. The writes must be sorted.
func encodeSums(p *params, ws []store.Write) {
	var sums []store.Counted
	for i := range ws {
		if k := store.KeyOf(ws[i].Edge); i == 0 || sums[len(sums)-1].Key != k {
			sums = append(sums, store.Counted{Key: k})
		}
		sums[len(sums)-1].N++
	}
	n := len(sums)
	encodeKeys(p, n, func(i int) store.Key { return sums[i].Key })
	p.int8s(n, func(i int) int64 { return sums[i].N })
}

// window runs a window's statements. They are committed only if the whole pipeline succeeds.
func (c session) window(ctx context.Context, batch *pipeline, done *store.Committed, changed func([][]byte) store.Counted) error {
	return batch.run(ctx, func(statement int, v [][]byte) {
		switch {
		case statement == 0:
			done.Epoch = c.epochOf(bigint(v[0]))
		case smallint(v[0]) == 0:
			done.Applied += int(bigint(v[3]))
		default:
			done.Changed = append(done.Changed, changed(v))
		}
	})
}
