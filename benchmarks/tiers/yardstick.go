package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/harness/runner"
	"likectl/pkg/store/datadir"
)

// ownSQL is the name of the service in ./yardstick.
const ownSQL = "sql"

const (
	ownSchemaSQL = `
create type visibility as enum ('public', 'private');
create type counter as enum ('likes', 'heart', 'up', 'down');
create table items (item_id uuid primary key, owner_id uuid, visibility visibility,
	likes int default 0, heart int default 0, up int default 0, down int default 0);
create table reactions (user_id uuid, item_id uuid, created_at timestamptz default now(), counter counter, primary key (user_id, item_id, counter));
create index likers on reactions (item_id, counter, created_at);
create table blocks (blocker_id uuid, blocked_id uuid, primary key (blocker_id, blocked_id));
create index on blocks (blocked_id, blocker_id)`

	ownCountsSQL = `
update items i set (likes, heart, up, down) = (a, b, c, d) from (
	select item_id, count(*) filter (where counter = 'likes'), count(*) filter (where counter = 'heart'),
		count(*) filter (where counter = 'up'), count(*) filter (where counter = 'down')
	from reactions group by 1) r(id, a, b, c, d) where item_id = id`
)

// yardstick is the SQL service, which the tiers are compared with.
type yardstick struct {
	*lab
	audience

	// name is that of its Postgres, which newPostgres starts.
	name        string
	newPostgres func(context.Context) (*baseline.Postgres, error)
	// connections, if set, is the size of its pool.
	connections int

	server *process.Process
	pg     *baseline.Postgres
	pids   map[string]int
}

func (l *lab) yardstick(d *dataset) *yardstick {
	return &yardstick{lab: l, audience: newAudience(d), name: d.setup + ownSQL, newPostgres: d.openPostgres}
}

func (y *yardstick) up(ctx context.Context) error {
	binary := filepath.Join(y.Dir, "yardstick")
	if err := errors.Join(y.generate(y.lab), process.Build(ctx, "", binary, "likectl/benchmarks/tiers/yardstick")); err != nil {
		return err
	}
	source, err := y.load(ctx)
	if err != nil {
		return err
	}
	y.server, err = process.Start(ctx, y.folder, nil, binary, func(address string) []string {
		return []string{address, datadir.SecretIn(y.Data), source}
	})
	if err != nil {
		return err
	}
	y.address = y.server.Addr
	y.pids[api] = y.server.PID()
	return nil
}

// load returns where the server finds the dataset.
func (y *yardstick) load(ctx context.Context) (source string, err error) {
	pg, err := use(ctx, y.lab, y.name, y.newPostgres)
	if err != nil {
		return "", err
	}
	y.pg = pg
	y.pids = map[string]int{database: pg.PID}
	if y.sent == nil {
		y.sent = maps.Clone(y.first)
		err = errors.Join(pg.Do(ctx, "postgres", ownSchemaSQL), y.copyFiles(ctx, pg), pg.Do(ctx, "postgres", ownCountsSQL, "vacuum analyze"))
	}
	source = pg.DSN("postgres")
	if y.connections > 0 {
		source += fmt.Sprint("&pool_max_conns=", y.connections)
	}
	return source, err
}

func (y *yardstick) copyFiles(ctx context.Context, pg *baseline.Postgres) error {
	return pg.On(ctx, "postgres", func(conn *pgx.Conn) error {
		copyTo := func(table, kind string) error {
			file, err := os.Open(y.file(kind))
			if err != nil {
				return err
			}
			_, err = conn.PgConn().CopyFrom(ctx, file, "copy "+table+" from stdin (format csv, header)")
			return errors.Join(err, file.Close())
		}
		err := copyTo("items (item_id, owner_id, visibility)", "items")
		return errors.Join(err, copyTo("blocks", "blocks"), copyTo("reactions (user_id, item_id, counter)", "likes"), y.fillHistories(ctx, conn))
	})
}

func (y *yardstick) down(context.Context) error {
	if y.server == nil {
		return nil
	}
	defer func() { y.server = nil }()
	return y.server.Stop()
}

func (y *yardstick) reads(load runner.Traffic) measure {
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		return y.drive(ctx, y.readLoad(load, d))
	}
}

func (y *yardstick) likes(ctx context.Context, d time.Duration) (runner.Sample, error) {
	return y.drive(ctx, runner.Load{Connections: singles, Duration: d, Script: y.likeScript})
}

func (y *yardstick) drive(ctx context.Context, l runner.Load) (got runner.Sample, err error) {
	l.Address, l.PIDs = y.address, y.pids
	for _, l.Duration = range []time.Duration{warmup, l.Duration} {
		if got, _, err = runner.Drive(ctx, l); err != nil {
			break
		}
	}
	return got, err
}
