package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"likectl/migrate"
	"likectl/migrate/tiermove"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// The configuration decides which tier a process opens. Once the service has been migrated, the
// migration record decides instead.

// HintIn returns the path of the data folder's copy of the migration record. An instance reads the copy if the
// database is down at startup.
func HintIn(data string) string { return filepath.Join(data, "migration.last.json") }

// Registry returns where the tier's service keeps its migrations.
func (t *Tier) Registry() migrate.Registry {
	if !t.onSQLite() {
		return t.shared
	}
	return t.local.registry
}

// findSide reads the migration record and sets t.Side to the tier that serves requests. It returns a [reopenError] if that tier
// needs another configuration. The databases must be open.
func (t *Tier) findSide(ctx context.Context, own config.Config) (err error) {
	cfg := t.Config
	if t.Stores.Answered() {
		t.Record, err = migrate.Load(ctx, t.Registry())
	} else {
		text, _ := os.ReadFile(HintIn(cfg.Data)) // without this file, the configuration decides
		t.Record, _ = migrate.Parse(text)
		t.Stores.Admit = func(ctx context.Context) error {
			if err := t.confirmSide(ctx); err != nil {
				return err
			}
			return t.confirmTopic(ctx)
		}
	}
	if err != nil || !t.Record.Exists() {
		return err
	}

	side := tiermove.OpenSides(cfg, &t.Record)[0]
	if !tiermove.Matches(cfg, &t.Record, side) {
		if err := t.forwardRecord(ctx, cfg); errors.Is(err, errLostHandover) {
			return err
		} else if err != nil {
			// The error shows again when the other store is opened.
			t.log.Debug("the record of the migration was not passed on", "error", err)
		}
		moved, err := t.movedConfig(ctx, own)
		return cmp.Or[error](usageerr.Mark(err), &reopenError{moved})
	}

	missesDirectWrites := t.Record.Active() && (t.Record.Copies() || t.Record.Repartitions())
	if missesDirectWrites && !t.options.Serve && !t.options.Migrate {
		return usageerr.Errorf("a migration to %v is under way, and would miss what a command writes to the store directly; "+
			"go through a running server with --admin URL, or end it first: see `likectl migrate status`; nothing was changed", t.Record.Side(migrate.Target))
	}
	t.Side = side
	return nil
}

// confirmSide is for a tier that was opened while the first database was down. It fails if a migration has closed that
// tier, whose log nobody reads, or if this process has yet to join a migration that could close it.
func (t *Tier) confirmSide(ctx context.Context) error {
	r, err := migrate.Load(ctx, t.Registry())
	if err != nil || !r.Exists() {
		return err
	}
	closed := !slices.ContainsFunc(tiermove.OpenSides(t.Config, &r), t.Side.Same)
	if closed || (r.Active() && !r.Started.Equal(t.Migration().Started)) {
		return likes.Errorf(likes.ErrUnavailable, "this instance has not followed the latest migration yet")
	}
	return nil
}

// WarnMoved logs how to update a configuration that a migration has made outdated.
func (t *Tier) WarnMoved(own config.Config) {
	if t.Side.Embedded && t.Side.File == "" && own.Postgres.DSN == "" { // the data folder has all that a start needs
		return
	}
	was := tiermove.SideOf(own)
	otherTopic := was.Topic != t.Side.Topic && !was.Embedded
	if !t.Record.Active() && (was.Tier != t.Side.Tier || was.Embedded != t.Side.Embedded || otherTopic) {
		t.log.Warn(fmt.Sprintf("this service has been migrated and is served as %v, but the configuration does not match; %s", t.Side, tiermove.RestartAdvice(tiermove.Relocated(own, t.Side))))
	}
}

// AsSide returns t as a [tiermove.Tier], for use in a migration.
func (t *Tier) AsSide() *tiermove.Tier {
	s := &tiermove.Tier{Tier: t.Tier, Side: t.Side, Config: t.Config, Stores: &t.Stores, Postgres: t.Postgres, OpenRegion: t.openOther}
	if e := t.embedded.Load(); e != nil {
		s.Embedded = e
	}
	return s
}

// forwardRecord copies the migration record to the store that should now serve, in case a crash interrupted the handover.
func (t *Tier) forwardRecord(ctx context.Context, own config.Config) (err error) {
	side := t.Record.Side(t.Record.Serving())
	if !t.Record.Mixed() || side.Embedded == t.Side.Embedded {
		return nil
	}
	cfg, err := tiermove.Load(own, side)
	if err != nil {
		return err
	}
	next, err := t.OpenSide(ctx, cfg, side, Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, next.Close(context.WithoutCancel(ctx))) }()
	if note, err := next.Tables()[0].Note(ctx, tables.Closed); err != nil || note == "" {
		return err
	}
	if err := t.refuseLostHandover(ctx, next); err != nil {
		return err
	}
	return migrate.HandOver(ctx, t.Record, next.Registry())
}

// errLostHandover marks the error of [Tier.refuseLostHandover].
var errLostHandover = errors.New("it is an incomplete copy, and is not served")

// refuseLostHandover fails if the next store has gone back to before its handover, as after a failover or a restore. This
// store is closed only once the next one has the record, so no crash leads to that state.
func (t *Tier) refuseLostHandover(ctx context.Context, next *Tier) error {
	closed, err := t.Tables()[0].Note(ctx, tables.Closed)
	if err != nil || closed == "" {
		return err
	}
	there, err := migrate.Load(ctx, next.Registry())
	if err != nil || there.Sequence >= t.Record.Sequence {
		return err
	}
	return lostHandover(next.Backend, t.Config.Data)
}

func lostHandover(database, data string) error {
	return usageerr.Errorf("%s has lost the end of the migration from the data folder %s, as after a failover or a restore, so %w; nothing was changed; "+
		"the old likes.db has all likes up to the cutover; see docs/migrate.md#a-target-that-lost-its-cutover", database, data, errLostHandover)
}

// InstanceName returns a name that stays the same across restarts and is unique among running instances.
func InstanceName(cfg config.Config) string {
	name, _ := os.Hostname()
	data, _ := filepath.Abs(cfg.Data)
	return fmt.Sprintf("%s,%s,%s", name, cfg.AdminListen, data)
}

// sharesFolder reports whether an [InstanceName] has this machine and the data folder of cfg.
func sharesFolder(instance string, cfg config.Config) bool {
	theirs := strings.SplitN(instance, ",", 3)
	ours := strings.SplitN(InstanceName(cfg), ",", 3)
	return theirs[0] == ours[0] && theirs[len(theirs)-1] == ours[len(ours)-1]
}

// Migration returns the newest migration record that this process follows.
func (t *Tier) Migration() *migrate.Record { return cmp.Or(t.local.followed.Load(), &t.Record) }

// SetMigration sets the record for all tiers of this process.
func (t *Tier) SetMigration(r *migrate.Record) { t.local.followed.Store(r) }

// otherTopic reports whether the service is switching topics, so that the other topic may have acknowledged writes that
// are not applied. It also returns that topic's tier, or nil if this process has not opened it yet.
func (t *Tier) otherTopic() (other *Tier, switching bool) {
	r := t.Migration()
	if !r.Mixed() || !r.Repartitions() {
		return nil, false
	}
	topic := r.Side(migrate.Source).Topic
	if topic == t.Side.Topic {
		topic = r.Side(migrate.Target).Topic
	}
	open, _ := t.local.topics.Load(topic)
	other, _ = open.(*Tier)
	return other, true
}

// otherLog implements [tiers.Stores.OtherLog].
func (t *Tier) otherLog() (applied time.Time, switching bool) {
	other, switching := t.otherTopic()
	if other != nil {
		applied = other.Applied()
	}
	return applied, switching
}

// SetCached tells the data folder's database, if it is open, whether a cache depends on its writes.
func (t *Tier) SetCached(ctx context.Context, cached bool) error {
	if t.local.db == nil {
		return nil
	}
	return t.local.db.SetCached(ctx, cached)
}

// StartProbes starts to watch the backends, until the tier closes.
func (t *Tier) StartProbes(ctx context.Context, log *slog.Logger) (*breaker.Monitor, error) {
	l, err := breaker.StartMonitor(ctx, breaker.MonitorConfig{Settle: breaker.Settle, Spool: t.Spool, Log: log}, t.Backends...)
	if err != nil {
		return nil, err
	}
	if t.Side.Needs().Registers {
		t.local.striped.Store(t)
	}
	t.local.topics.Store(t.Side.Topic, t)
	t.opened.Push("probes", func(ctx context.Context) error {
		t.local.topics.CompareAndDelete(t.Side.Topic, t)
		t.local.striped.CompareAndSwap(t, nil)
		return l.Close(ctx)
	})
	return l, nil
}
