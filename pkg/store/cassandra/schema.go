package cassandra

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
)

// Table definitions, with a placeholder for the keyspace. Leveled compaction suits point reads of rarely overwritten
// rows.
var tables = []struct{ name, create string }{
	{"item_likes", `CREATE TABLE IF NOT EXISTS %s.item_likes (
		counter smallint, item_type smallint, item_id bigint, stripe smallint, user_id bigint, state blob,
		PRIMARY KEY ((counter, item_type, item_id, stripe), user_id)
	) WITH compaction = {'class': 'LeveledCompactionStrategy'}`},
	{"user_likes", `CREATE TABLE IF NOT EXISTS %s.user_likes (
		user_id bigint, counter smallint, item_type smallint, item_id bigint, state blob,
		PRIMARY KEY ((user_id), counter, item_type, item_id)
	) WITH CLUSTERING ORDER BY (counter ASC, item_type ASC, item_id DESC) AND compaction = {'class': 'LeveledCompactionStrategy'}`},
	{latestTable, `CREATE TABLE IF NOT EXISTS %s.item_latest (
		counter smallint, item_type smallint, item_id bigint, stripe smallint, liked_at bigint, user_id bigint,
		PRIMARY KEY ((counter, item_type, item_id, stripe), liked_at, user_id)
	) WITH CLUSTERING ORDER BY (liked_at DESC, user_id DESC) AND compaction = {'class': 'LeveledCompactionStrategy'}`},
}

// schemaTimeout is the time allowed for a schema change, unless the configured timeout is longer.
const schemaTimeout = time.Minute

// Found describes the cluster and the keyspace.
type Found struct {
	Version string
	// Nodes is the number of nodes in the data centre.
	Nodes int
	// Replication holds the keyspace's replication options, or nil if the keyspace does not exist. Missing lists
	// the tables that have yet to be created.
	Replication map[string]string
	Missing     []string
	// CommitLog is the commitlog_sync setting of the node that responded, or "" if the node does not expose it.
	CommitLog string
	// ConcurrentWrites is that node's concurrent_writes, or 0 if it does not expose it.
	ConcurrentWrites int
	// RestrictsTimestamps means that the node is a ScyllaDB that refuses timestamps far from its clock.
	RestrictsTimestamps bool
	// Snapshots names the copies that the node made when it emptied or dropped a table of the keyspace.
	Snapshots []string

	scylla bool
}

// Replicas returns how many nodes of a data centre have each row, and the other data centres that
// the keyspace is replicated to.
func (f Found) Replicas(datacenter string) (n int, others []string) {
	for name, value := range f.Replication {
		copies, _ := strconv.Atoi(value)
		switch {
		case name == datacenter || name == "replication_factor":
			n = copies
		case copies > 0:
			others = append(others, name)
		}
	}
	slices.Sort(others)
	return n, others
}

// Durable reports whether the node syncs its commit log to disk before it acknowledges a write. Cassandra does so in
// every commitlog_sync mode except "periodic". ScyllaDB does so only in the mode "batch".
func (f Found) Durable() bool {
	return f.CommitLog != "periodic" && (!f.scylla || f.CommitLog == "batch")
}

// Refusal returns ErrInvalid if a server must not use this cluster. The error says how to fix the problem.
func (f Found) Refusal(c Config) error {
	n, _ := f.Replicas(c.Datacenter)
	switch {
	case len(f.Missing) > 0:
		return likes.Errorf(likes.ErrInvalid, "%v lacks the tables %v; nothing was changed; run `%s`", c, f.Missing, cmp.Or(c.SchemaUp, "likectl schema up"))
	case n == 0:
		return likes.Errorf(likes.ErrInvalid, "%v has no replicas in data centre %q; set cassandra.datacenter, or alter the keyspace", c, c.Datacenter)
	case f.RestrictsTimestamps:
		return likes.Errorf(likes.ErrInvalid, "%v refuses the timestamps that order likes; set restrict_future_timestamp: false on every node", c)
	case !f.Durable() && !c.AllowUnsafe:
		return likes.Errorf(likes.ErrInvalid, "%v has commitlog_sync: %s, so a crash loses edges that were counted; "+
			"set it to batch and remove commitlog_sync_period on every node, or accept the risk with cassandra.allow_unsafe", c, f.CommitLog)
	}
	return nil
}

// Inspect looks at the cluster and changes nothing.
func Inspect(ctx context.Context, c Config) (Found, error) {
	s, err := connect(c, "")
	if err != nil {
		return Found{}, err
	}
	defer s.Close()
	return inspect(ctx, s, c)
}

func inspect(ctx context.Context, s *gocql.Session, c Config) (f Found, err error) {
	query := func(cql string, args ...any) *gocql.Query {
		return s.Query(cql, args...).WithContext(ctx).Consistency(gocql.One)
	}
	// column returns the values of a query's only column, and keeps the first failure in err.
	column := func(cql string, args ...any) (all []string) {
		rows := query(cql, args...).Iter()
		for v := ""; rows.Scan(&v); {
			all = append(all, v)
		}
		err = cmp.Or(err, rows.Close())
		return all
	}

	f.Version = strings.Join(column("SELECT release_version FROM system.local"), "")
	for _, dc := range append(column("SELECT data_center FROM system.peers"), c.Datacenter) {
		if dc == c.Datacenter {
			f.Nodes++
		}
	}

	existing := column("SELECT table_name FROM system_schema.tables WHERE keyspace_name = ?", c.Keyspace)
	for _, t := range tables {
		if !slices.Contains(existing, t.name) {
			f.Missing = append(f.Missing, t.name)
		}
	}
	keyspaceErr := query("SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = ?", c.Keyspace).Scan(&f.Replication)
	if !errors.Is(keyspaceErr, gocql.ErrNotFound) {
		err = cmp.Or(err, keyspaceErr)
	}
	if err != nil {
		return f, likes.Errorf(likes.ErrUnavailable, "inspect %v: %w", c, err)
	}

	// Cassandra and ScyllaDB show their settings in different tables. Hosted services do not show them.
	setting := func(name string) (value string) {
		for _, table := range []string{"system_views.settings", "system.config"} {
			if query("SELECT value FROM "+table+" WHERE name = ?", name).Scan(&value) == nil {
				f.scylla = table == "system.config"
				break
			}
		}
		return strings.Trim(value, `"`)
	}
	f.CommitLog = setting("commitlog_sync")
	f.RestrictsTimestamps = setting("restrict_future_timestamp") == "true"
	f.ConcurrentWrites, _ = strconv.Atoi(setting("concurrent_writes"))
	f.Snapshots = automaticSnapshots(query("SELECT name, keyspace_name FROM system_views.snapshots").Iter(), c.Keyspace)
	return f, nil
}

func automaticSnapshots(rows *gocql.Iter, keyspace string) (names []string) {
	for name, of := "", ""; rows.Scan(&name, &of); {
		if of == keyspace && (strings.HasPrefix(name, "truncated-") || strings.HasPrefix(name, "dropped-")) {
			names = append(names, name)
		}
	}
	_ = rows.Close() // only Cassandra 4.1 and later list their snapshots
	return names
}

// SchemaUp makes the keyspace and the tables that are missing, and returns the tables' names.
func SchemaUp(ctx context.Context, c Config) (made []string, err error) {
	c.Timeout = max(c.Timeout, schemaTimeout)
	s, err := connect(c, "")
	if err != nil {
		return nil, err
	}
	defer s.Close()
	found, err := inspect(ctx, s, c)
	if err != nil {
		return nil, err
	}

	var statements []string
	if found.Replication == nil {
		if c.Replication > found.Nodes {
			return nil, likes.Errorf(likes.ErrInvalid, "%v: cassandra.replication is %d and data centre %q has %d nodes; nothing was changed",
				c, c.Replication, c.Datacenter, found.Nodes)
		}
		statements = append(statements, fmt.Sprintf("CREATE KEYSPACE IF NOT EXISTS %s WITH replication = {'class': 'NetworkTopologyStrategy', '%s': %d}",
			c.Keyspace, c.Datacenter, c.Replication))
	}
	for _, t := range tables {
		if slices.Contains(found.Missing, t.name) {
			statements = append(statements, fmt.Sprintf(t.create, c.Keyspace))
		}
	}

	for _, cql := range statements { // after each statement, the driver waits for schema agreement
		if err := s.Query(cql).WithContext(ctx).Exec(); err != nil {
			return nil, likes.Errorf(likes.ErrUncertain, "make the schema of %v; it is safe to run the command again: %w", c, err)
		}
	}

	allowSnapshots(ctx, s, c.Keyspace, latestTable, false) // the manual has operators empty that table

	if len(found.Missing) == len(tables) { // there are no likes to index
		if err := markFilled(ctx, s, c.Keyspace); err != nil {
			return nil, likes.Errorf(likes.ErrUncertain, "make the schema of %v; it is safe to run the command again: %w", c, err)
		}
	}
	return found.Missing, nil
}
