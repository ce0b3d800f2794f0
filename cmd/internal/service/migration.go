package service

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// Migration is what an open tier knows of its service's migrations.
type Migration struct {
	// Side describes this tier as the source or target of a migration.
	Side migrate.Side
	// Record is the migration record as it was when the tier was opened.
	Record migrate.Record
	// Registry is where the service keeps that record. It is set when the databases are opened.
	Registry migrate.Registry

	config *config.Config
	local  *local
}

// HintIn returns the path of the data folder's copy of the migration record. An instance reads the copy if the
// database is down at startup.
func HintIn(data string) string { return filepath.Join(data, "migration.last.json") }

// Current returns the newest migration record that this process follows.
func (m *Migration) Current() *migrate.Record { return cmp.Or(m.local.followed.Load(), &m.Record) }

// Follow sets the record for all tiers of this process.
func (m *Migration) Follow(r *migrate.Record) { m.local.followed.Store(r) }

// confirmSide is for a tier that was opened while the first database was down. It fails if a migration has closed that
// tier, whose log nobody reads, or if this process has yet to join a migration that could close it.
func (m *Migration) confirmSide(ctx context.Context) error {
	r, err := migrate.Load(ctx, m.Registry)
	if err != nil || !r.Exists() {
		return err
	}
	closed := !slices.ContainsFunc(planner.OpenSides(*m.config, &r), m.Side.Same)
	if closed || (r.Active() && !r.Started.Equal(m.Current().Started)) {
		return likes.Errorf(likes.ErrUnavailable, "this instance has not followed the latest migration yet")
	}
	return nil
}

// otherTopic reports whether the service is switching topics, so that the other topic may have acknowledged writes that
// are not applied. It also returns that topic's tier, or nil if this process has not opened it yet.
func (m *Migration) otherTopic() (other *Assembly, switching bool) {
	r := m.Current()
	if !r.Mixed() || !r.Repartitions() {
		return nil, false
	}
	topic := r.Side(migrate.Source).Topic
	if topic == m.Side.Topic {
		topic = r.Side(migrate.Target).Topic
	}
	open, _ := m.local.topics.Load(topic)
	other, _ = open.(*Assembly)
	return other, true
}

// otherLog implements [tiers.Stores.OtherLog].
func (m *Migration) otherLog() (applied time.Time, switching bool) {
	other, switching := m.otherTopic()
	if other != nil {
		applied = other.Tier.Applied()
	}
	return applied, switching
}

// feedHasRegisters reports whether the change feed follows the edges of tier 4, rather than the edges in the SQL tables.
// During a migration, the feed follows the source tier until that tier is closed.
func (m *Migration) feedHasRegisters() bool {
	if r := m.Current(); r.BothOpen() {
		return r.Side(migrate.Source).Needs().Registers
	}
	return m.Side.Needs().Registers
}
