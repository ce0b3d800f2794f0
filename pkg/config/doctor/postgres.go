package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
)

const (
	// maxOffset is the clock difference above which doctor warns. Synchronized clocks never differ by this much.
	maxOffset = time.Second
	// maxTransaction is how long a transaction may be open before doctor warns. A long transaction keeps vacuum from
	// removing dead rows. None of likectl's own transactions lasts this long.
	maxTransaction = 15 * time.Minute
	// maxSnapshotAge is the same limit in transactions, for snapshots whose time Postgres does not show.
	maxSnapshotAge = 1_000_000
	// maxAge is how old a table's oldest unfrozen row may be, in transactions, before doctor warns. Autovacuum
	// normally freezes rows at an age of 200 million. At about 2.1 billion, Postgres stops accepting writes to
	// prevent transaction id wraparound.
	maxAge = 1_000_000_000
	// Doctor warns if a table's dead rows exceed both of these limits. Autovacuum
	// starts at 20% dead rows, so 40% means that it is falling behind.
	maxDeadShare = 0.4
	minDead      = 100_000
	// inspectTimeout is the total time allowed for the checks of one backend.
	inspectTimeout = 30 * time.Second
)

// postgres checks the database and returns its state, or nil if the inspection failed.
func (r *Report) postgres(ctx context.Context, cfg config.Config, instances int) *postgres.Inspection {
	const check = "postgres"
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()

	i, err := postgres.Inspect(ctx, cfg.Postgres.Store(cfg.Postgres.DSN))
	if err != nil {
		r.bad(Fail, check, err.Error(), noDatabase(cfg.Tier), "check its dsn, the password (in the dsn, PGPASSWORD or ~/.pgpass), the network, and that the server runs")
		return nil
	}
	defer func() { _ = i.Close(context.WithoutCancel(ctx)) }()

	found, err := i.Look(ctx)
	if err != nil {
		r.bad(Fail, check, err.Error(), "it accepts connections, but queries fail", "see the server's log")
		return nil
	}
	r.ok(check, i.String()+", version "+found.Version, "reachable")

	if found.ReadOnly {
		r.bad(Fail, check+" role", "read-only", "every like is refused; a standby, or default_transaction_read_only",
			"point postgres.dsn at the primary (target_session_attrs=read-write finds it)")
	}
	if found.Schema != nil {
		r.bad(Fail, check+" schema", found.Schema.Error(), noStart, "do as the message says")
	} else {
		r.ok(check+" schema", "up to date", "nothing to do")
	}
	if found.Schema == nil && cfg.Needs().Log {
		if err := i.CheckTopic(ctx, cfg.Kafka.Topic); err != nil {
			r.bad(Fail, check+" topic", err.Error(), noStart, "compare kafka.topic with the topic in the table likectl_log")
		}
	}
	if found.Schema == nil && !found.ReadOnly {
		r.session(ctx, cfg)
	}

	r.access(cfg, found)
	r.indexes(cfg, found)
	r.sharedSecret(cfg, found)
	r.partitions(cfg, found)
	r.durability(cfg, found)
	r.copies(found)
	r.offset(ctx, cfg, i)
	r.connections(cfg, instances, found)
	r.vacuum(found)
	r.replica(ctx, cfg)
	return found
}

// session checks that the database can be opened the way a likectl server opens it. It writes nothing.
func (r *Report) session(ctx context.Context, cfg config.Config) {
	c := cfg.Postgres.Store(cfg.Postgres.DSN)
	c.Cached, c.Passive, c.AllowUnsafe = cfg.Needs().Cache, true, true // unsafe settings are reported by r.durability
	db, err := postgres.Open(ctx, c)
	var types map[string]likes.ItemType
	if err == nil {
		if cfg.Needs().Registers {
			r.recount(ctx, db, cfg.Kafka.Topic)
		}
		types, err = db.ItemTypes(ctx)
		err = errors.Join(err, db.Close())
	}
	if err != nil {
		r.bad(Fail, "postgres session", err.Error(), noStart, "give this role what the message asks for, or use the role that owns the tables")
		return
	}
	r.itemTypes(cfg, types)
}

// access reports privileges that likectl's database role lacks. It also warns if
// other roles can access likectl's tables.
func (r *Report) access(cfg config.Config, found *postgres.Inspection) {
	if len(found.Denied) > 0 {
		state := Warn
		if slices.ContainsFunc(found.Denied, essential.MatchString) {
			state = Fail
		}
		r.bad(state, "postgres privileges", "this role lacks "+strings.Join(found.Denied, ", "), "whatever needs one of them fails",
			"as the tables' owner run: "+found.Grant)
	}
	if roles := strings.Join(found.Grantees, ", "); roles != "" {
		r.bad(Warn, "postgres grants", "other roles have privileges on likectl's tables, views or functions: "+roles,
			"they can read or change likes without any of likectl's checks; on Supabase, anon is anybody with the project's public key",
			"for each role that needs no such access, as the tables' owner run: "+found.Revoke)
	}
	if found.NoTimeline && cfg.Needs().Cache {
		r.bad(Warn, "postgres timeline", "this role may not call the WAL functions",
			"counts stay right, but an old primary that comes back is not recognised, and postgres.replica_dsn cannot be used",
			"where the service allows it, grant execute on pg_current_wal_insert_lsn, pg_current_wal_lsn, pg_walfile_name, pg_wal_lsn_diff and pg_control_checkpoint")
	}
}

// essential matches the privileges that a server needs to start and accept likes.
var essential = regexp.MustCompile(`^select|^execute|^(insert|update) on (edges|counters)$|^update on likectl_meta$|^insert on item_types$`)

// indexes reports missing and invalid indexes.
func (r *Report) indexes(cfg config.Config, found *postgres.Inspection) {
	const means = "no like is at risk, but the queries that need them are slow"
	unneeded := map[string]bool{"text_ids_by_name": cfg.Needs().Log}
	if unbuilt := slices.DeleteFunc(slices.Clone(found.Unbuilt), func(name string) bool { return unneeded[name] }); len(unbuilt) > 0 {
		r.bad(Warn, "postgres indexes", "missing or invalid: "+strings.Join(unbuilt, ", "), means, "likectl schema up, which builds them without blocking likes")
	}
	if len(found.Damaged) > 0 {
		r.bad(Warn, "postgres damaged indexes", strings.Join(found.Damaged, ", "), means, "as the tables' owner, one statement at a time, run: "+found.Repair)
	}
}

// sharedSecret checks that the secret in the data folder matches the one registered
// in the database. All instances that share a database must use the same secret.
func (r *Report) sharedSecret(cfg config.Config, found *postgres.Inspection) {
	const check, do = "postgres secret", "copy the file `secret` from the data folder of a running instance, name that folder with --data, or set LIKECTL_SECRET"
	switch secret, err := datadir.LoadSecret(cfg.Data); {
	case found.Secret == "":
	case err == nil && cfg.Auth.Second() != nil && datadir.Fingerprint(cfg.Auth.Second()) == found.Secret: // a rotation
	case errors.Is(err, fs.ErrNotExist):
		r.bad(Warn, check, "the instances on this database share a secret, and "+cfg.Data+" has none", "a server on this data folder does not start", do)
	case err == nil && datadir.Fingerprint(secret) != found.Secret:
		r.bad(Fail, check, "the instances on this database have another secret than "+datadir.SecretIn(cfg.Data), "the service does not start: each would refuse the other's tokens", do)
	}
}

// noDatabase describes the effect of a database outage at a tier.
func noDatabase(tier int) string {
	switch tier {
	case 1:
		return "likes and reads fail, except for reads that a replica answers; acknowledged likes are on the server's disk"
	case 2:
		return "no server starts; running ones spool likes, return 202, and serve the last known counts"
	default:
		return "likes of its items go into the log and get 202; their counts are the last known ones"
	}
}

// partitions compares the number of partitions of the edges table with the configured number.
// The two can differ, because a table that already contains likes is never repartitioned.
func (r *Report) partitions(cfg config.Config, found *postgres.Inspection) {
	if n := cfg.Postgres.Partitions; found.Partitions > 0 && (n > 1 || found.Partitions > 1) {
		text := fmt.Sprintf("the edges are in %d partitions, postgres.partitions is %d", found.Partitions, n)
		if found.Partitions == n {
			r.ok("postgres partitions", text, "a user's likes are in one of them")
			return
		}
		r.bad(Warn, "postgres partitions", text, "the service works as it is; vacuum and moving to several servers work by partition",
			"set postgres.partitions to the actual number; likectl schema up only partitions a database without likes")
	}
}

func (r *Report) durability(cfg config.Config, found *postgres.Inspection) {
	for _, f := range found.Durability {
		check, text := "postgres "+f.Setting, f.Value
		switch {
		case !f.Unsafe:
			r.ok(check, text, f.Means)
		case cfg.Postgres.AllowUnsafe:
			r.bad(Warn, check, text+", allowed by postgres.allow_unsafe", f.Means, "change it before production")
		default:
			r.bad(Fail, check, text, f.Means, "change it, or set postgres.allow_unsafe if you accept the risk or your provider's storage makes commits durable")
		}
	}
}

// copies reports whether replicas protect against the loss of the primary's disk.
func (r *Report) copies(found *postgres.Inspection) {
	const check = "postgres copies"
	text := fmt.Sprintf("%d replicas, %d of them synchronous", found.Replicas, found.Synchronous)
	if found.Archiving {
		text += ", WAL is archived"
	}
	switch {
	case found.Service != "":
		r.ok(check, found.Service, "its storage service keeps each commit on several machines")
	case found.ReplicasHidden:
		r.bad(Warn, check, "this role may not read pg_stat_replication", "it is not known whether there is a copy of this server's disk", "grant the role pg_monitor, or ask the provider")
	case found.Standbys != "" && found.Synchronous == 0 && found.Visible == found.Replicas:
		r.bad(Fail, check, text+", synchronous_standby_names = "+found.Standbys,
			"commits wait for a standby that is not connected: every like times out as uncertain",
			"bring the standby back, or take it out of synchronous_standby_names")
	case found.Standbys != "" && found.Synchronous == 0:
		r.bad(Warn, check, text+" as far as this role may see", "it is not known whether an acknowledged like is on two disks", "grant the role pg_monitor, and run it again")
	case found.Standbys != "":
		r.ok(check, text, "an acknowledged like is on two disks (synchronous_standby_names is set)")
	case found.Replicas > 0 || found.Archiving:
		r.ok(check, text, "losing the server's disk loses the latest commits; synchronous_standby_names prevents that at one round trip per commit")
	default:
		r.bad(Warn, check, text, "there is no copy: losing this server's disk loses everything since the last backup",
			"add a replica, archive WAL (archive_mode), or accept it and keep backups")
	}
}

// offset compares this machine's clock with the clock of the Postgres server.
func (r *Report) offset(ctx context.Context, cfg config.Config, i *postgres.Inspector) {
	const check = "clock"
	c := clock.New(0)
	if err := c.Measure(ctx, i.Now); err != nil {
		r.bad(Warn, check, err.Error(), "the difference is not known", "run it again")
		return
	}
	bound, _ := c.Bound()
	ahead := -c.Offset()
	found := fmt.Sprintf("%v against the database's, ± %v", ahead.Round(time.Microsecond), bound.Round(time.Microsecond))
	means := "no like depends on it (rows order them, times are the database's)"
	if cfg.Needs().Log {
		means = "likes are ordered by the first database's clock, which servers follow instead of their own; each like waits for twice the uncertainty"
	}
	if ahead.Abs()-bound > maxOffset {
		r.bad(Warn, check, found, fmt.Sprintf("%s, but tokens from other machines are refused if clocks differ by more than auth.leeway = %v",
			means, cfg.Auth.Leeway), "run an NTP client on both machines")
		return
	}
	r.ok(check, found, means)
}

func (r *Report) connections(cfg config.Config, instances int, found *postgres.Inspection) {
	const check = "postgres connections"
	need, left := min(cfg.Postgres.MaxConns, postgres.BasicConns)*instances, found.Connections-found.Others
	text := fmt.Sprintf("%d needed by %d instances, %d available, %d of them used by others", need, instances, found.Connections, found.Others)
	const do = "lower postgres.max_conns, raise max_connections, or use a pooler such as PgBouncer"
	switch {
	case found.Pooled:
		r.ok(check, fmt.Sprintf("%d needed by %d instances, through a pooler", need, instances),
			"any pool mode works; statements are planned each time, so a direct connection costs the server less")
	case need > found.Connections:
		r.bad(Fail, check, text, "connections run out: requests wait under load, and an instance that gets none fails", do)
	case need > left:
		r.bad(Warn, check, text, "connections run out while other clients keep theirs: requests wait under load, and an instance that gets none fails", do)
	default:
		r.ok(check, text, "instances open more, up to postgres.max_conns, only while the server has room")
	}
}

func (r *Report) vacuum(found *postgres.Inspection) {
	if !found.Autovacuum {
		r.bad(Warn, "postgres autovacuum", "off", "tables grow without bound, and eventually the server stops accepting writes", "set autovacuum = on")
	}
	r.oldestSnapshot(found)
	for _, t := range found.Tables {
		r.table(t)
	}
}

// oldestSnapshot reports a transaction or a replica that has held vacuum back for longer than a request takes.
func (r *Report) oldestSnapshot(found *postgres.Inspection) {
	const check = "postgres transactions"
	text := fmt.Sprintf("the oldest snapshot is %d transactions old", found.SnapshotAge)
	if found.Longest > time.Minute {
		text = fmt.Sprintf("the oldest is open for %v; %s", found.Longest.Round(time.Second), text)
	}
	switch {
	case found.Longest > maxTransaction || found.SnapshotAge > maxSnapshotAge:
		r.bad(Warn, check, text, "no row that changed since can be cleaned up: counters get slower and tables grow",
			"unless it is a backup, end it: see age(backend_xmin) in pg_stat_activity, age(xmin) in pg_replication_slots, and pg_prepared_xacts")
	case found.Longest > time.Minute || found.SnapshotAge > maxSnapshotAge/100:
		r.ok(check, text, "old row versions stay until it ends")
	}
}

func (r *Report) table(t postgres.TableHealth) {
	check := "table " + t.Name
	vacuumed := "never vacuumed"
	if !t.Vacuumed.IsZero() {
		vacuumed = "vacuumed " + t.Vacuumed.UTC().Format(time.RFC3339)
	}
	text := fmt.Sprintf("%s, %d rows and %d dead ones, %s", size(t.Bytes), t.Live, t.Dead, vacuumed)
	switch {
	case !t.Autovacuum:
		r.bad(Warn, check, text+", autovacuum is off for it", "it grows without bound",
			fmt.Sprintf("alter table %s reset (autovacuum_enabled)", t.Name))
	case t.Age > maxAge:
		r.bad(Warn, check, fmt.Sprintf("%s, oldest row %d transactions old", text, t.Age), "at 2147 million the server stops taking writes",
			"vacuum (freeze) "+t.Name)
	case t.Dead > minDead && float64(t.Dead) > maxDeadShare*float64(t.Live+t.Dead):
		r.bad(Warn, check, text, "dead rows make the table larger and reads slower; no like is at risk",
			fmt.Sprintf("vacuum %s; then make autovacuum faster (autovacuum_vacuum_cost_limit), or find what holds it up", t.Name))
	default:
		r.ok(check, text, "vacuum keeps up")
	}
}
