package postgres

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres/internal/connstring"
)

// Store keeps edges and counters in one Postgres database.
type Store struct {
	pool         pool
	path         searchPath
	passive      bool
	writer       string
	place        string
	cached       bool
	replica      bool                              // true if the store only reads, and may use a standby
	hosts        int                               // number of hosts in the DSN
	key          atomic.Pointer[store.UserHashKey] // user hash key; nil until the startup checks pass
	timeout      time.Duration                     // time limit for one call, including its retries
	server       serverClock
	history      histories
	hostRotation hostRotation
	polls        journal.History
	triggersOff  atomic.Bool // a change could bypass the journal, at the last check
	byItem       indexCheck
	byFortnight  indexCheck
	rowSecurity  rowSecurity
	reading      chan struct{} // semaphore for reads; excludes the connections reserved for writes
	strain       strain
	spares       coalesce.Spares
	cursors      atomic.Int32 // read slots that long scans hold
	scanLimits   scanLimits
	forgotten    atomic.Pointer[time.Time] // how far Forget has come in a backlog
	params       sync.Pool                 // reusable *params
	log          *slog.Logger
	erasing      sync.Map // the eraseCursor of each user whose erasure is under way
	leased       sync.Map // the last leases of each leaseHolder
	snapshots    snapshotWatch
	required     atomic.Pointer[func(Standing) error] // see Replica.Require

	divided   atomic.Bool  // items and text ids must be assigned to this database; see RequireLayout
	tested    atomic.Bool  // a connection has prepared every statement
	probeRow  atomic.Bool  // WAL messages are forbidden, so ProbeWrite uses probeRowSQL
	recording atomic.Bool  // the change feed is known to be on; see CommitCounts
	hasNotes  atomic.Bool  // likectl_notes existed at the last read
	hintsFrom atomic.Int64 // store.Write.First is ignored until this time, in Unix nanoseconds

	plainConfig func() *pgx.ConnConfig // for a connection outside the pool

	runChecks func(context.Context) error // runs the startup checks
	checking  chan struct{}               // held while the startup checks run
	refusal   string                      // the last logged failure of those checks; guarded by checking

	recheck  func(context.Context, net.Addr) error // nil without Config.Readmit
	admitted serverRun                             // the last run of the server that has passed; guarded by checking
}

var (
	_ store.Edges     = (*Store)(nil)
	_ store.Tallies   = (*Store)(nil)
	_ store.Auditor   = (*Store)(nil)
	_ store.Walker    = (*Store)(nil)
	_ store.ItemTypes = (*Store)(nil)
	_ store.Catalog   = (*Store)(nil)
	_ store.Owner     = (*Store)(nil)
	_ store.Users     = (*Store)(nil)
	_ store.Merges    = (*Store)(nil)
	_ store.DirtyLog  = (*Store)(nil)
)

// Open connects to the database, which must have the current schema
// ([SchemaUp]) and durable settings. The caller must close the store.
func Open(ctx context.Context, c Config) (*Store, error) { return open(ctx, c, false) }

func open(ctx context.Context, c Config, replica bool) (*Store, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	config, err := poolConfig(c)
	if err != nil {
		return nil, err
	}
	if !replica {
		requirePrimary(config.ConnConfig)
	}

	s := &Store{
		place: place(config.ConnConfig), hosts: hosts(config.ConnConfig), replica: replica, cached: c.Cached, timeout: c.clientTimeout(),
		reading: make(chan struct{}, int(config.MaxConns)-c.Writers), server: serverClock{started: time.Now()},
		path: takePath(config.ConnConfig), passive: c.Passive, writer: c.Writer, log: c.Logger, checking: make(chan struct{}, 1),
	}
	s.spares = sparesAmong(cap(s.reading))
	s.strain.few = make(chan struct{}, fewReads)
	s.scanLimits = defaultScanLimits
	s.params.New = func() any { return new(params) }

	// Check the database on a connection of its own, which lacks the pool's hooks.
	plain := config.ConnConfig.Copy()
	renewCredentials := connstring.Renewing(c.DSN, &plain.Config)
	s.plainConfig = func() *pgx.ConnConfig {
		own := plain.Copy()
		renewCredentials(&own.Config)
		return own
	}
	s.runChecks = func(ctx context.Context) error { return s.inspect(ctx, c, s.plainConfig()) }
	if c.Readmit != nil {
		s.recheck = func(ctx context.Context, server net.Addr) error { return recheckWith(ctx, c, server) }
	}
	connectsLater := replica && c.Late // no replica may delay or prevent a start
	if connectsLater {
		config.MinConns = min(config.MaxConns, BasicConns) // it gets all reads at once when its primary fails
	}
	var checkErr error
	if !connectsLater {
		checkErr = s.runChecks(ctx)
	}
	if checkErr != nil && (!c.Late || !errors.Is(checkErr, likes.ErrUnavailable)) {
		return nil, fmt.Errorf("open %s: %w", s.place, checkErr)
	}

	s.pool.released = make(chan struct{})
	s.setPoolHooks(config, c.StatementTimeout, renewCredentials)
	s.pool.driver, err = pgxpool.NewWithConfig(context.WithoutCancel(ctx), config)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", s.place, err)
	}

	if connectsLater {
		return s, nil
	}
	if checkErr != nil {
		c.Logger.WarnContext(ctx, "the database is down; it will be opened when it is back", "database", s.place, "error", checkErr)
		return s, nil
	}
	if err := s.pool.driver.Ping(ctx); err != nil {
		s.pool.driver.Close()
		return nil, fmt.Errorf("open %w", s.readErr("a session", err))
	}
	return s, nil
}

// setPoolHooks sets the functions with which the pool dials, validates, prepares and closes its connections.
func (s *Store) setPoolHooks(config *pgxpool.Config, statementTimeout time.Duration, renewCredentials func(*pgconn.Config)) {
	config.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		if err := s.pool.beforeConnect(ctx); err != nil {
			return err
		}
		if err := s.ready(ctx); err != nil {
			return err
		}
		renewCredentials(&c.Config)
		allowHangUp(ctx, c)
		withholdCancels(ctx, c)
		s.hostRotation.order(c)
		return nil
	}
	config.BeforeClose = hangUp

	driverCheck := config.ConnConfig.ValidateConnect // checks target_session_attrs, if the DSN has it
	config.ConnConfig.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		if driverCheck != nil {
			if err := driverCheck(ctx, conn); err != nil {
				return err
			}
		}
		return s.validateConn(ctx, conn)
	}

	setup := sessionSQL(statementTimeout) + s.path.column(false) + s.writerColumn(false)
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		if err := s.withSetupTimeout(ctx, func(ctx context.Context) error { return s.pool.leaveRoom(ctx, conn, s.plainConfig) }); err != nil {
			return err
		}
		if err := s.readmit(ctx, sessionOf(conn)); err != nil {
			return err
		}
		if err := s.prepare(ctx, conn, setup+sessionOf(conn).rowSecurityColumn(false)); err != nil {
			return err
		}
		return s.withSetupTimeout(ctx, func(ctx context.Context) error { return s.syncClock(ctx, conn) })
	}
	config.PrepareConn = s.current
}

// inspect runs the startup checks on a plain connection, before any pooled session exists.
func (s *Store) inspect(ctx context.Context, c Config, config *pgx.ConnConfig) error {
	conn, err := connect(ctx, config, s.path, "select 1")
	if err != nil {
		return likes.Errorf(likes.ErrUnavailable, "%w", err)
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	return s.inspectOn(ctx, c, conn)
}

func (s *Store) inspectOn(ctx context.Context, c Config, conn session) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout) // the caller may have no deadline
	defer cancel()
	if err := checkSchema(ctx, conn, cmp.Or(c.SchemaUp, "likectl schema up")); err != nil {
		if conn.PgConn().ParameterStatus("in_hot_standby") == "on" {
			return likes.Errorf(likes.ErrUnavailable, "the standby may not have replayed its primary's schema yet: %w", err)
		}
		return err
	}

	var key store.UserHashKey
	if err := conn.QueryRow(ctx, "select user_hash_key from likectl_meta").Scan((*[16]byte)(&key)); err != nil {
		return fmt.Errorf("read likectl_meta: %w", err)
	}
	if c.Accept != nil {
		if err := c.Accept(key.Hash(1)); err != nil {
			return err
		}
	}
	if err := checkTopic(ctx, conn, c.Topic); err != nil {
		return err
	}

	found, err := durability(ctx, conn)
	if err != nil {
		return fmt.Errorf("check durability: %w", err)
	}
	if err := s.followCached(ctx, c, conn); err != nil {
		return err
	}
	if err := c.refuseUnsafe(ctx, found); err != nil {
		return err
	}

	s.byItem.refresh(conn.QueryRow(ctx, indexedSQL(itemIndexes...)))
	s.byFortnight.refresh(conn.QueryRow(ctx, indexedSQL(edgesByFortnight)))
	s.key.Store(&key)
	return nil
}

// Close waits for the calls in flight and closes all connections.
func (s *Store) Close() error {
	if s.pool.borrow == nil {
		s.pool.driver.Close()
	}
	return nil
}

// Now reads the server's clock. It skips the read queue, because it is also the
// readiness probe.
func (s *Store) Now(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	var now time.Time
	err := s.query(ctx, "read the clock", nowStatement, func(*params) {}, nil, func(row [][]byte) {
		now = timestamp(row[0])
	})
	if err == nil {
		s.server.read(now)
	}
	return now, err
}

// prepare gives a direct connection its settings. The first one also prepares all statements, which tests them. The others
// prepare what they use, so that the pool fills quickly after an outage.
func (s *Store) prepare(ctx context.Context, conn *pgx.Conn, setup string) error {
	if sessionOf(conn).local != "" {
		return nil
	}
	err := s.withSetupTimeout(ctx, func(ctx context.Context) error { _, err := conn.PgConn().Exec(ctx, setup).ReadAll(); return err })
	if err != nil {
		return fmt.Errorf("set up the session: %w", err)
	}
	if s.replica || s.tested.Load() {
		return nil
	}
	for _, st := range statements(s.cached) {
		err := s.withSetupTimeout(ctx, func(ctx context.Context) error { return sessionOf(conn).prepare(ctx, st.name) })
		if err != nil {
			return fmt.Errorf("prepare %s: %w", st.name, err)
		}
	}
	s.tested.Store(true)
	return nil
}

// withSetupTimeout runs one round trip of session setup with a timeout. The pool sets no deadline during setup, so
// a connection to a hung server would otherwise occupy its pool slot forever.
func (s *Store) withSetupTimeout(ctx context.Context, trip func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return trip(ctx)
}

// timestamp decodes a timestamptz: microseconds since 2000.
func timestamp(b []byte) time.Time {
	return time.UnixMicro(int64(binary.BigEndian.Uint64(b)) + epoch2000).UTC() //nolint:gosec // only the signedness changes; no bits are lost
}
