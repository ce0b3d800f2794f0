package spool

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlite"
)

// loadPage is how many entries are read at a time.
const loadPage = 1000

// load reads all entries and moves damaged ones to the rejected list.
func (s *Spool) load(ctx context.Context) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	err := s.db.QueryRowContext(ctx, "SELECT count(*), coalesce(sum(length(data) + ?), 0), coalesce(max(id), 0) FROM rejected", rowBytes).
		Scan(&s.state.aside, &s.state.bytes, &s.state.last)
	if err != nil {
		return likes.Errorf(likes.ErrUnavailable, "read its entries: %w", sqlite.Explain(s.path, err))
	}
	var bad verdict
	for after := int64(0); ; {
		page, err := entries(ctx, s.db, after, loadPage)
		if err != nil {
			return likes.Errorf(likes.ErrUnavailable, "read its entries: %w", sqlite.Explain(s.path, err))
		}
		for _, e := range page {
			after = e.ID
			s.state.put(e.ID, e.At, e.bytes, e.Mutation)
			if e.Err != nil {
				bad.reject(e, e.Err)
			}
		}
		if len(page) < loadPage {
			break
		}
	}
	if len(bad.all) == 0 {
		return nil
	}
	return s.settle(ctx, bad)
}

// ApplyFunc applies mutations, like likes.Service.Apply. A result without an
// error must be durable.
type ApplyFunc func(ctx context.Context, ms []likes.Mutation) []likes.Result

// Drain passes a batch of the oldest entries to apply, in order. The max argument limits the batch size, and must be
// between 1 and likes.MaxApply.
//
// An entry is deleted if it was applied or its user is erased. It moves to the rejected list if it can never be
// applied (ErrInvalid, ErrNotFound, corruption). After any other error the entry stays queued, and Drain returns the
// first such error. The next call then starts after this batch, if there are later entries.
//
// Drain returns how many entries left the queue. Drains are serialized but do
// not block Append. After a crash or file error, entries may be applied again.
func (s *Spool) Drain(ctx context.Context, max int, apply ApplyFunc) (int, error) {
	if max < 1 || max > likes.MaxApply {
		return 0, likes.Errorf(likes.ErrInvalid, "drain of %d entries at a time, want 1 to %d", max, likes.MaxApply)
	}
	select {
	case <-ctx.Done():
		return 0, likes.Errorf(likes.ErrUnavailable, "drain the spool: nothing was applied: %w", ctx.Err())
	case <-s.draining:
	}
	defer func() { s.draining <- struct{}{} }()
	n, err := s.drain(ctx, max, apply)
	if err != nil || s.Len() == 0 { // a later batch can succeed while an earlier one keeps failing
		s.replay.Report(ctx, err)
	}
	return n, err
}

func (s *Spool) drain(ctx context.Context, max int, apply ApplyFunc) (int, error) {
	if s.Len() == 0 {
		return 0, nil
	}

	batch, err := entries(ctx, s.db, s.after, max)
	if err == nil && len(batch) == 0 {
		batch, err = entries(ctx, s.db, 0, max)
	}
	if err != nil {
		return 0, likes.Errorf(likes.ErrUnavailable, "drain the spool: nothing was applied: %w", sqlite.Explain(s.path, err))
	}

	var v verdict
	var intact []Entry
	for _, e := range batch {
		if e.Err != nil {
			v.reject(e, e.Err)
			continue
		}
		intact = append(intact, e)
	}
	ready, ms, failed := s.resolve(ctx, intact)
	if len(ms) > 0 {
		failed = cmp.Or(v.judge(ready, apply(ctx, ms)), failed)
	}

	s.after = 0
	if failed != nil && len(batch) == max {
		s.after = batch[max-1].ID // skip the failed entries next time, since later ones may succeed
	}
	if len(v.all) == 0 {
		return 0, failed
	}

	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.settle(ctx, v); err != nil {
		return 0, errors.Join(failed, err)
	}
	if slices.ContainsFunc(ready, func(e Entry) bool { return e.texts != texts{} }) {
		failed = cmp.Or(failed, s.emptyWAL(ctx)) // the WAL must not keep text ids: erasures elsewhere cannot clear it
	}
	return len(v.all), failed
}

// verdict holds the outcomes of the entries that leave the queue.
type verdict struct {
	all []judged
	// erased is the number of entries that were removed because their user is erased.
	erased int
}

type judged struct {
	Entry
	// reason is why the entry was rejected, or "" if it was applied.
	reason string
}

// reject marks an entry as rejected, with the truncated error as the reason.
func (v *verdict) reject(e Entry, err error) {
	const longest = 300
	reason := err.Error()
	v.all = append(v.all, judged{e, strings.ToValidUTF8(reason[:min(len(reason), longest)], "")})
}

// judge decides from each entry's result whether it is deleted, rejected or kept in the queue. It returns the
// error of the first entry that is kept.
func (v *verdict) judge(es []Entry, results []likes.Result) error {
	if len(results) != len(es) {
		return likes.Errorf(likes.ErrUncertain, "drain the spool: %d results for %d entries, which stay", len(results), len(es))
	}
	var failed error
	for i, e := range es {
		switch err := results[i].Err; {
		case err == nil:
			v.all = append(v.all, judged{Entry: e})
		case errors.Is(err, likes.ErrErased): // an erased user's data must not be kept
			v.all = append(v.all, judged{Entry: e})
			v.erased++
		case errors.Is(err, likes.ErrInvalid), errors.Is(err, likes.ErrNotFound):
			v.reject(e, err)
		case failed == nil:
			failed = err
		}
	}
	return failed
}

// settle removes applied and rejected entries from the queue in one transaction. If a concurrent erasure has
// deleted an entry, settle does not copy it to the rejected list. The caller holds s.writing.
func (s *Spool) settle(ctx context.Context, v verdict) error {
	ctx = context.WithoutCancel(ctx) // the entries are already applied, so remove them even after cancellation

	var gone []judged
	var oldest time.Time
	err := s.write(ctx, "remove entries from the spool", func(tx *sql.Tx) (err error) {
		now := time.Now().UnixMicro()
		for _, j := range v.all {
			if j.reason != "" {
				if _, err := tx.ExecContext(ctx, rejectEntry, now, j.reason, j.ID); err != nil {
					return err
				}
			}
			done, err := tx.ExecContext(ctx, deleteEntry, j.ID)
			if err != nil {
				return err
			}
			n, err := done.RowsAffected()
			if err != nil {
				return err
			}
			if n > 0 {
				gone = append(gone, j)
			}
		}
		oldest, err = first(ctx, tx)
		return err
	})
	if err != nil {
		return err
	}

	s.state.mu.Lock()
	for _, j := range gone {
		s.state.left(j.Entry, j.reason != "")
	}
	s.state.oldest = oldest
	s.state.mu.Unlock()

	s.report(gone, v.erased)
	return nil
}

// report logs the entries that will never be applied.
func (s *Spool) report(gone []judged, erased int) {
	n, reason := 0, ""
	for _, j := range gone {
		if j.reason == "" {
			continue
		}
		n++
		if n == 1 {
			reason = j.reason
		}
	}
	if n > 0 {
		s.cfg.Log.Warn("spooled operations cannot be applied and were marked as rejected; likectl spool rejected lists them",
			"entries", n, "first_reason", reason, "moved_aside_in_all", s.Aside(), "spool", s.path)
	}
	if erased > 0 {
		s.cfg.Log.Info("spooled operations of erased users were removed", "entries", erased, "spool", s.path)
	}
}
