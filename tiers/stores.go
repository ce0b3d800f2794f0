package tiers

import (
	"context"
	"time"

	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
	"likectl/tiers/tier5"
)

// Users erases and merges users.
type Users = tier3.Users

// Log is a topic.
type Log interface {
	store.Log
	// Ping checks that the log responds.
	Ping(ctx context.Context) error
	// Found reports whether the log has ever responded.
	Found() bool
}

// Stores holds a tier's open backends. The caller closes them after the tier.
// Backends that the tier does not need ([config.Needs]) are nil.
type Stores struct {
	Engine Engine
	// All presents the Databases as a single store. Slots maps each slot to its database. Follow, if not nil, tracks
	// later slot moves.
	All       sqlstore.Joined
	Databases []sqlstore.Database
	Slots     shard.Map
	Follow    *slots.Follower

	// Replicas has each database's standby, or nil. It may be empty.
	Replicas []*postgres.Replica

	Cache *redis.Store
	Spool *spool.Spool
	// Filters has the Bloom filters. If it is nil, Cache has them.
	Filters *redis.Store

	// Registers has the edges from tier 4 on. RegistersFound reports whether that store responded when it
	// was opened.
	Registers      store.Registers
	RegistersFound bool

	// Regions follows the topology of tier 5. If it is nil, there is no other region.
	Regions *tier5.Regions

	// Log and Dead are the topics of the operations and of the dead letters.
	Log, Dead Log
	// Ends returns the log's end offsets. Unlike Log, it is also set for CLI commands.
	Ends func(context.Context) ([]store.LogBounds, error)
	// OtherLog is optional. While another topic may have unapplied writes, it returns that topic's [Tier.Applied] and true.
	OtherLog func() (time.Time, bool)
	// Admit is optional. Until it has succeeded once, the clock is not synchronized, so no write is accepted.
	Admit func(context.Context) error
	// Upstream, if set, returns a function that is polled before a user is merged. That function returns 0 once no other
	// instance or region has pending writes by the user.
	Upstream func(likes.UserID) func(context.Context) (int64, error)
}

// Answered says whether the first database has responded since it was opened.
func (s *Stores) Answered() bool { return hasHashKey(s.All) }

// hasHashKey reports whether a store has its key for hashing users, which it reads on its first connection. Until then,
// every hash is zero. Unlike an optional method, this works through any wrapper.
func hasHashKey(db store.Users) bool {
	const anyUser = 1
	return db.HashUser(anyUser) != store.UserHash{}
}

// Ledgers returns the databases in the form needed to compare them with a
// topic.
func (s *Stores) Ledgers(topic string) fromlog.Stores {
	l := fromlog.Stores{Topic: topic, Slots: s.Slots}
	if s.Follow != nil {
		l.Slots = s.Follow.Map().Home
	}
	for _, db := range s.Databases {
		l.Databases = append(l.Databases, db)
	}
	return l
}

// shared returns a Postgres database with all its methods, and nil for SQLite.
func (s *Stores) shared(database int) sqlstore.Shared {
	return sqlstore.AsShared(s.Databases[database])
}

// several returns the store that routes among the databases, or nil if s.All is a single database.
func (s *Stores) several() *multidb.Store {
	all, _ := s.All.(*multidb.Store)
	return all
}

// newLedger combines a database with the edge store.
func (s *Stores) newLedger(database int, c tier4.LedgerConfig) *tier4.Ledger {
	c.Registers = s.Registers
	c.Edits = s.Databases[database]
	shared := s.shared(database)
	c.Server, c.Turns, c.Recounts = shared, shared, shared
	return tier4.NewLedger(s.Databases[database], c)
}
