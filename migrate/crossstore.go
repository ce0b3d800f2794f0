package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"likectl/migrate/tablecopy"
	"likectl/pkg/base/killpoint"
	"likectl/pkg/base/retry"
	"likectl/pkg/jobs/derived"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// standbyNote is the message that is stored under [tables.Closed] to take the standby store out of service. It stays
	// there after the move, so that no server uses the outdated rows.
	standbyNote = "`likectl migrate` keeps this store out of service: it is a copy, and another store has the current data; " +
		"use the configuration of that one, which `likectl migrate status --admin URL` names"

	// tablesCheckpoint names the checkpoint that holds the number of tables being tracked for changes.
	tablesCheckpoint = "tables"

	// feedEvery is the interval at which changes are copied to the standby store. It is short, because requests have to
	// wait at the cutover until the remaining changes are copied.
	feedEvery = 20 * time.Millisecond
)

// CrossStore is the move between SQLite and Postgres, at tier 1.
//
// Both stores record their changes, so data can be copied in either direction, and a rollback just swaps the stores
// again. The stores never accept writes at the same time. The standby store is marked [tables.Closed], and [TakeOver]
// removes that mark only after it has closed the other store and copied its last changes.
type CrossStore struct {
	serving End
	// copier copies from the store that serves. It has no target in the first and last steps.
	copier *tablecopy.Copier
	// withTarget gives access to the target's store before its tier is open.
	withTarget func(context.Context, func(tables.Store) error) error
}

// NewCrossStore returns the move for the current step of r. The standby argument is nil unless both stores are open.
func NewCrossStore(r *Record, serving, standby tables.Store, withTarget func(context.Context, func(tables.Store) error) error) *CrossStore {
	return &CrossStore{r.Serving(), copierOf(serving, standby), withTarget}
}

func copierOf(from, to tables.Store) *tablecopy.Copier {
	return &tablecopy.Copier{Name: derived.MigrationFollower, From: from, To: to, Tables: derived.Migrated()}
}

// CheckTarget returns ErrInvalid unless the target is empty, or is an outdated copy that an earlier
// move of this service has left behind.
func CheckTarget(ctx context.Context, source, target tables.Store) error {
	note, err := target.Note(ctx, tables.Closed)
	if err != nil {
		return err
	}
	if note != "" && note != standbyNote {
		return likes.Errorf(likes.ErrInvalid, "%s", note)
	}
	used, err := tables.FirstUsed(ctx, target)
	if err != nil || used == nil {
		return err
	}
	ours, err1 := source.HashKey(ctx)
	theirs, err2 := target.HashKey(ctx)
	if err := errors.Join(err1, err2); err != nil || note == standbyNote && ours == theirs {
		return err
	}
	return likes.Errorf(likes.ErrInvalid, "it is not empty: it has rows in %s", used.Name)
}

// Prepare implements [Move].
func (m *CrossStore) Prepare(ctx context.Context, j *Job) error {
	source := m.copier.From
	key, err := source.HashKey(ctx)
	if err != nil {
		return err
	}
	err = m.withTarget(ctx, func(target tables.Store) error {
		if err := CheckTarget(ctx, source, target); err != nil {
			return fmt.Errorf("the target: %w", err)
		}
		if err := copierOf(target, source).Start(ctx); err != nil {
			return err
		}
		if err := target.SetNote(ctx, tables.Closed, standbyNote); err != nil {
			return err
		}
		if err := datadir.CopyIdentity(ctx, source, target); err != nil {
			return err
		}
		return target.Adopt(ctx, key)
	})
	if err != nil {
		return err
	}
	return errors.Join(m.copier.Start(ctx), j.Save(ctx, tablesCheckpoint, len(m.copier.Tables)))
}

// addNewTables starts to track, and then copies, any tables that an upgrade has added since the move began.
func (m *CrossStore) addNewTables(ctx context.Context, j *Job) error {
	// If the checkpoint is missing, an older release began the move. That release tracked only the tables up to Events.
	c, known := m.copier, slices.Index(m.copier.Tables, tables.Events)+1
	if err := j.Load(ctx, tablesCheckpoint, &known); err != nil || known >= len(c.Tables) {
		return err
	}
	if err := errors.Join(c.Start(ctx), copierOf(c.To, c.From).Start(ctx)); err != nil {
		return err
	}
	if err := c.Copy(ctx, tablecopy.Position{Table: known}, func(tablecopy.Page) error { return nil }); err != nil {
		return err
	}
	return j.Save(ctx, tablesCheckpoint, len(c.Tables))
}

// Feed implements [Move].
func (m *CrossStore) Feed(ctx context.Context, j *Job) error {
	if err := m.addNewTables(ctx, j); err != nil {
		return err
	}
	for {
		waited, err := m.copier.Drain(ctx)
		if err != nil {
			return err
		}
		j.Lag(ctx, int64(waited))
		if err := retry.Sleep(ctx, feedEvery); err != nil {
			return err
		}
	}
}

// Copy implements [Move].
func (m *CrossStore) Copy(ctx context.Context, j *Job) error {
	total, err := m.copier.Estimate(ctx)
	if err != nil {
		return err
	}
	j.Begin(ctx, "copying rows", 0, total)
	_, err = j.Runner("").Run(ctx, m.copier.Copying())
	return err
}

// Verify implements [Move].
func (m *CrossStore) Verify(ctx context.Context, j *Job, v *Verification) error {
	if err := m.addNewTables(ctx, j); err != nil {
		return err
	}
	total, err := m.copier.Estimate(ctx)
	if err != nil {
		return err
	}
	j.Begin(ctx, "comparing rows", 0, total)
	return j.Compare(ctx, v, m.copier.Verifying(v.Repair))
}

// Drain implements [Move]. The store that does not serve has no changes of its own.
func (m *CrossStore) Drain(ctx context.Context, j *Job, from End) error {
	err := m.addNewTables(ctx, j)
	if err == nil && from == m.serving {
		_, err = m.copier.Drain(ctx)
	}
	return err
}

// Retire implements [Move]. It does not touch the closed store, which may be unreachable.
func (m *CrossStore) Retire(ctx context.Context, _ *Job, _ End) error { return m.copier.Stop(ctx) }

// TakeOver moves write access from the old store, which the callback returns, to the next store. It marks the old store
// as [tables.Closed], copies any remaining changes, and removes that mark from the next store. The remaining changes come
// only from background work, because the writes of clients were copied before the call.
//
// Call TakeOver once the migration record points to the next store. TakeOver does nothing if that store already accepts
// writes, so it may be repeated after a crash.
func TakeOver(ctx context.Context, next tables.Store, before func() (tables.Store, error)) error {
	if note, err := next.Note(ctx, tables.Closed); err != nil || note == "" {
		return err
	}
	killpoint.Here("migrate: before taking over")
	old, err := before()
	if err != nil {
		return err
	}
	if err := old.SetNote(ctx, tables.Closed, standbyNote); err != nil {
		return err
	}
	if _, err := copierOf(old, next).Drain(ctx); err != nil {
		return err
	}
	killpoint.Here("migrate: before opening the new store")
	return next.SetNote(ctx, tables.Closed, "")
}

// HandOver copies the migration record to the store that is about to serve, unless that store already has this step or a later
// one. The previous store keeps its last record, which points to the new store.
func HandOver(ctx context.Context, r Record, to Registry) error {
	there, err := Load(ctx, to)
	if err != nil || there.Sequence >= r.Sequence {
		return err
	}
	r.Version = max(r.Version, there.Version+1)
	text, err := json.Marshal(r)
	if err == nil {
		_, err = to.SaveMigration(ctx, r.Version, text, r.Fence())
	}
	return err
}

// MovesStores reports whether a move between SQLite and Postgres is under way.
func (r *Record) MovesStores() bool { return r.Active() && r.Exclusive() }

// CrossesStores reports whether a route leads between SQLite and Postgres.
func CrossesStores(route []Side) bool {
	return len(route) > 0 && route[0].Embedded != route[len(route)-1].Embedded
}
