// Package globalcounts is the global counter store in a database that speaks the Postgres
// protocol. It uses only plain SQL, so that a distributed database can take the place of Postgres.
package globalcounts

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres/internal/connstring"
)

const (
	columns = `counter smallint not null, item_type smallint not null, item_id bigint not null, region text not null,
		count bigint not null, version bigint not null, as_of timestamptz not null`
	ofKey  = " where counter = $1 and item_type = $2 and item_id = $3"
	values = " values ($1, $2, $3, $4, $5, $6, $7)"

	putSQL = "insert into like_counts as c" + values + ` on conflict (counter, item_type, item_id, region)
		do update set count = excluded.count, version = excluded.version, as_of = excluded.as_of where c.as_of <= excluded.as_of`
	recordSQL = "insert into like_count_versions" + values + " on conflict do nothing"
	// expireSQL examines only a counter's four oldest versions, so that its cost does not grow with the number of
	// versions.
	expireSQL = "delete from like_count_versions" + ofKey + " and region = $4 and as_of < $5 and version in (select version from like_count_versions" +
		ofKey + " and region = $4 order by version limit 4)"
	getSQL      = "select region, count, version, as_of from like_counts" + ofKey + " order by region"
	versionsSQL = "select region, count, version, as_of from like_count_versions" + ofKey + " and region = $4 order by version desc limit $5"
)

// Store implements [store.GlobalCounts].
type Store struct{ pool *pgxpool.Pool }

// Open returns the store. It connects when it is first used.
func Open(ctx context.Context, dsn string) (*Store, error) {
	c, err := connstring.Parse(dsn, pgxpool.ParseConfig)
	if err != nil {
		return nil, likes.Errorf(likes.ErrInvalid, "global.dsn is not a connection string: %w", err)
	}
	c.MaxConns = 2
	renewCredentials := connstring.Renewing(dsn, &c.ConnConfig.Config)
	c.BeforeConnect = func(_ context.Context, next *pgx.ConnConfig) error {
		renewCredentials(&next.Config)
		return nil
	}
	pool, err := pgxpool.NewWithConfig(context.WithoutCancel(ctx), c)
	return &Store{pool}, err
}

// Close implements [store.GlobalCounts].
func (s *Store) Close() error { s.pool.Close(); return nil }

func failed(err error) error {
	if err == nil {
		return nil
	}
	return likes.Errorf(likes.ErrUnavailable, "global counter store: %w", err)
}

// SchemaUp implements [store.GlobalCounts].
func (s *Store) SchemaUp(ctx context.Context) error {
	_, err := s.pool.Exec(ctx, "create table if not exists like_counts ("+columns+", primary key (counter, item_type, item_id, region))")
	if err == nil {
		_, err = s.pool.Exec(ctx, "create table if not exists like_count_versions ("+columns+", primary key (counter, item_type, item_id, region, version))")
	}
	return failed(err)
}

func row(c store.RegionCount) []any {
	return []any{int16(c.Counter), int16(c.Item.Type), int64(c.Item.ID), c.Region, c.N, c.Version, c.At}
}

// Put implements [store.GlobalCounts].
func (s *Store) Put(ctx context.Context, counts []store.RegionCount) error {
	var b pgx.Batch
	for _, c := range counts {
		b.Queue(putSQL, row(c)...)
	}
	return failed(s.pool.SendBatch(ctx, &b).Close())
}

// Record implements [store.GlobalCounts]. Whenever it adds a version of a counter, it deletes a few of that counter's expired
// versions.
func (s *Store) Record(ctx context.Context, counts []store.RegionCount, keep time.Duration) error {
	var b pgx.Batch
	for _, c := range counts {
		b.Queue(recordSQL, row(c)...)
		b.Queue(expireSQL, int16(c.Counter), int16(c.Item.Type), int64(c.Item.ID), c.Region, c.At.Add(-keep))
	}
	return failed(s.pool.SendBatch(ctx, &b).Close())
}

// Get implements [store.GlobalCounts].
func (s *Store) Get(ctx context.Context, k store.Key) ([]store.RegionCount, error) {
	return s.read(ctx, getSQL, k)
}

// Versions implements [store.GlobalCounts].
func (s *Store) Versions(ctx context.Context, k store.Key, region string, limit int) ([]store.RegionCount, error) {
	return s.read(ctx, versionsSQL, k, region, limit)
}

func (s *Store) read(ctx context.Context, query string, k store.Key, more ...any) ([]store.RegionCount, error) {
	rows, err := s.pool.Query(ctx, query, append([]any{int16(k.Counter), int16(k.Item.Type), int64(k.Item.ID)}, more...)...)
	if err != nil {
		return nil, failed(err)
	}
	counts, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (store.RegionCount, error) {
		c := store.RegionCount{Key: k}
		err := r.Scan(&c.Region, &c.N, &c.Version, &c.At)
		return c, err
	})
	return counts, failed(err)
}
