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
func (a *Assembly) Registry() migrate.Registry {
	if !a.onSQLite() {
		return a.shared
	}
	return a.local.registry
}

// findSide reads the migration record and sets t.Side to the tier that serves requests. It returns a [reopenError] if that tier
// needs another configuration. The databases must be open.
func (a *Assembly) findSide(ctx context.Context, own config.Config) (err error) {
	cfg := a.Config
	if a.Stores.Answered() {
		a.Record, err = migrate.Load(ctx, a.Registry())
	} else {
		text, _ := os.ReadFile(HintIn(cfg.Data)) // without this file, the configuration decides
		a.Record, _ = migrate.Parse(text)
		a.Stores.Admit = func(ctx context.Context) error {
			if err := a.confirmSide(ctx); err != nil {
				return err
			}
			return a.confirmTopic(ctx)
		}
	}
	if err != nil || !a.Record.Exists() {
		return err
	}

	side := tiermove.OpenSides(cfg, &a.Record)[0]
	if !tiermove.Matches(cfg, &a.Record, side) {
		if err := a.forwardRecord(ctx, cfg); errors.Is(err, errLostHandover) {
			return err
		} else if err != nil {
			// The error shows again when the other store is opened.
			a.log.Debug("the record of the migration was not passed on", "error", err)
		}
		moved, err := a.movedConfig(ctx, own)
		return cmp.Or[error](usageerr.Mark(err), &reopenError{moved})
	}

	missesDirectWrites := a.Record.Active() && (a.Record.Copies() || a.Record.Repartitions())
	if missesDirectWrites && !a.options.Serve && !a.options.Migrate {
		return usageerr.Errorf("a migration to %v is under way, and would miss what a command writes to the store directly; "+
			"go through a running server with --admin URL, or end it first: see `likectl migrate status`; nothing was changed", a.Record.Side(migrate.Target))
	}
	a.Side = side
	return nil
}

// confirmSide is for a tier that was opened while the first database was down. It fails if a migration has closed that
// tier, whose log nobody reads, or if this process has yet to join a migration that could close it.
func (a *Assembly) confirmSide(ctx context.Context) error {
	r, err := migrate.Load(ctx, a.Registry())
	if err != nil || !r.Exists() {
		return err
	}
	closed := !slices.ContainsFunc(tiermove.OpenSides(a.Config, &r), a.Side.Same)
	if closed || (r.Active() && !r.Started.Equal(a.Migration().Started)) {
		return likes.Errorf(likes.ErrUnavailable, "this instance has not followed the latest migration yet")
	}
	return nil
}

// WarnMoved logs how to update a configuration that a migration has made outdated.
func (a *Assembly) WarnMoved(own config.Config) {
	if a.Side.Embedded && a.Side.File == "" && own.Postgres.DSN == "" { // the data folder has all that a start needs
		return
	}
	was := tiermove.SideOf(own)
	otherTopic := was.Topic != a.Side.Topic && !was.Embedded
	if !a.Record.Active() && (was.Tier != a.Side.Tier || was.Embedded != a.Side.Embedded || otherTopic) {
		a.log.Warn(fmt.Sprintf("this service has been migrated and is served as %v, but the configuration does not match; %s", a.Side, tiermove.RestartAdvice(tiermove.Relocated(own, a.Side))))
	}
}

// AsSide returns t as a [tiermove.Tier], for use in a migration.
func (a *Assembly) AsSide() *tiermove.Tier {
	s := &tiermove.Tier{Tier: a.Tier, Side: a.Side, Config: a.Config, Stores: &a.Stores, Postgres: a.Postgres, OpenRegion: a.openOther}
	if e := a.embedded.Load(); e != nil {
		s.Embedded = e
	}
	return s
}

// forwardRecord copies the migration record to the store that should now serve, in case a crash interrupted the handover.
func (a *Assembly) forwardRecord(ctx context.Context, own config.Config) (err error) {
	side := a.Record.Side(a.Record.Serving())
	if !a.Record.Mixed() || side.Embedded == a.Side.Embedded {
		return nil
	}
	cfg, err := tiermove.Load(own, side)
	if err != nil {
		return err
	}
	next, err := a.OpenSide(ctx, cfg, side, Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, next.Close(context.WithoutCancel(ctx))) }()
	if note, err := next.Tables()[0].Note(ctx, tables.Closed); err != nil || note == "" {
		return err
	}
	if err := a.refuseLostHandover(ctx, next); err != nil {
		return err
	}
	return migrate.HandOver(ctx, a.Record, next.Registry())
}

// errLostHandover marks the error of [Assembly.refuseLostHandover].
var errLostHandover = errors.New("it is an incomplete copy, and is not served")

// refuseLostHandover fails if the next store has gone back to before its handover, as after a failover or a restore. This
// store is closed only once the next one has the record, so no crash leads to that state.
func (a *Assembly) refuseLostHandover(ctx context.Context, next *Assembly) error {
	closed, err := a.Tables()[0].Note(ctx, tables.Closed)
	if err != nil || closed == "" {
		return err
	}
	there, err := migrate.Load(ctx, next.Registry())
	if err != nil || there.Sequence >= a.Record.Sequence {
		return err
	}
	return lostHandover(next.Backend, a.Config.Data)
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
func (a *Assembly) Migration() *migrate.Record { return cmp.Or(a.local.followed.Load(), &a.Record) }

// SetMigration sets the record for all tiers of this process.
func (a *Assembly) SetMigration(r *migrate.Record) { a.local.followed.Store(r) }

// otherTopic reports whether the service is switching topics, so that the other topic may have acknowledged writes that
// are not applied. It also returns that topic's tier, or nil if this process has not opened it yet.
func (a *Assembly) otherTopic() (other *Assembly, switching bool) {
	r := a.Migration()
	if !r.Mixed() || !r.Repartitions() {
		return nil, false
	}
	topic := r.Side(migrate.Source).Topic
	if topic == a.Side.Topic {
		topic = r.Side(migrate.Target).Topic
	}
	open, _ := a.local.topics.Load(topic)
	other, _ = open.(*Assembly)
	return other, true
}

// otherLog implements [tiers.Stores.OtherLog].
func (a *Assembly) otherLog() (applied time.Time, switching bool) {
	other, switching := a.otherTopic()
	if other != nil {
		applied = other.Applied()
	}
	return applied, switching
}

// SetCached tells the data folder's database, if it is open, whether a cache depends on its writes.
func (a *Assembly) SetCached(ctx context.Context, cached bool) error {
	if a.local.db == nil {
		return nil
	}
	return a.local.db.SetCached(ctx, cached)
}

// StartProbes starts to watch the backends, until the tier closes.
func (a *Assembly) StartProbes(ctx context.Context, log *slog.Logger) (*breaker.Monitor, error) {
	l, err := breaker.StartMonitor(ctx, breaker.MonitorConfig{Settle: breaker.Settle, Spool: a.Spool, Log: log}, a.Backends...)
	if err != nil {
		return nil, err
	}
	if a.Side.Needs().Registers {
		a.local.striped.Store(a)
	}
	a.local.topics.Store(a.Side.Topic, a)
	a.opened.Push("probes", func(ctx context.Context) error {
		a.local.topics.CompareAndDelete(a.Side.Topic, a)
		a.local.striped.CompareAndSwap(a, nil)
		return l.Close(ctx)
	})
	return l, nil
}
