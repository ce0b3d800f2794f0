package postgres

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// oldestVersion is the oldest server that the statements are written for.
const oldestVersion = 140000

// Finding describes how one server setting affects durability.
type Finding struct {
	Setting, Value string
	// Unsafe means that a crash can lose or corrupt acknowledged writes. Open
	// rejects such a server unless AllowUnsafe is set.
	Unsafe bool
	// Means explains the value's effect.
	Means string
}

// serviceSQL detects Neon and Aurora, two hosted services that replace Postgres's storage with replicated storage. It
// selects the name of the service, or "" on any other server.
const serviceSQL = `case when coalesce(current_setting('neon.timeline_id', true), '') <> '' then 'Neon'
	when to_regproc('aurora_version') is not null then 'Aurora' else '' end`

func durability(ctx context.Context, conn querier) ([]Finding, error) {
	const query = `select current_setting('fsync'), current_setting('full_page_writes'),
		coalesce((select reset_val from pg_settings where name = 'synchronous_commit'), ''),
		current_setting('synchronous_standby_names'), current_setting('server_version_num'), ` + serviceSQL
	var fsync, pages, commit, standbys, version, service string
	if err := conn.QueryRow(ctx, query).Scan(&fsync, &pages, &commit, &standbys, &version, &service); err != nil {
		return nil, err
	}
	number, err := strconv.Atoi(version)
	if err != nil {
		return nil, fmt.Errorf("server_version_num: %w", err)
	}

	flushes := Finding{"fsync", fsync, fsync != "on", "commits are flushed to disk before they are acknowledged"}
	if flushes.Unsafe {
		flushes.Means = "a crash of the server's machine loses acknowledged likes and can ruin the database"
	}

	fullPages := Finding{"full_page_writes", pages, pages != "on", "a page torn by a crash is restored"}
	if fullPages.Unsafe {
		fullPages.Means = "a crash of the server's machine can ruin the database, unless the file system never tears a page"
	}

	commits := Finding{"synchronous_commit", commit, false, "the server's default; likectl's sessions wait for the flush whatever it is"}
	if commit == "remote_apply" {
		commits.Means = "likectl's sessions wait as this default says: a synchronous replica shows a like when it is acknowledged"
	}

	replicas := Finding{
		"synchronous_standby_names", cmp.Or(standbys, "none"), false,
		"commits wait for these replicas: one of them that is promoted has every acknowledged like",
	}
	if standbys == "" {
		replicas.Means = "commits wait for this server's disk alone: its loss, or the promotion of a replica, loses the last moments before it"
	}

	release := Finding{"server_version_num", version, number < oldestVersion, "new enough for likectl's statements"}
	if release.Unsafe {
		release.Means = "older than 14, the oldest version that likectl is written for"
	}

	if service != "" {
		for _, f := range []*Finding{&flushes, &fullPages, &replicas} {
			f.Unsafe = false
			f.Means = "does not decide durability on " + service + ", whose storage service keeps each commit on several machines"
		}
	}
	return []Finding{flushes, fullPages, commits, replicas, release}, nil
}

// refuseUnsafe returns an error for the first unsafe setting. With AllowUnsafe, it logs a warning for each one instead.
func (c Config) refuseUnsafe(ctx context.Context, found []Finding) error {
	for _, f := range found {
		switch {
		case !f.Unsafe:
		case c.AllowUnsafe:
			c.Logger.WarnContext(ctx, "postgres is not durable", "setting", f.Setting, "value", f.Value, "means", f.Means)
		default:
			return fmt.Errorf("the server has %s = %s: %s; change it, or set postgres.allow_unsafe if you accept the risk or your provider's storage makes commits durable",
				f.Setting, f.Value, f.Means)
		}
	}
	return nil
}

// readErr classifies the error of a read. It never returns ErrUncertain, because a read changes nothing.
func (s *Store) readErr(what string, err error) error {
	if isDataError(err) {
		return store.Refusedf("%s in %s: refused for its data, and repeating will not help: %w", what, s.place, rootCause(err))
	}
	return likes.Errorf(likes.ErrUnavailable, "%s in %s: no response, nothing was changed: %w", what, s.place, rootCause(err))
}
