package postgres

import (
	"context"
	"time"

	"likectl/pkg/store"
)

var _ store.CacheLeases = (*Store)(nil)

// leaseNote begins the name of a note that holds a cache server's id and the Unix time of the last renewal.
const leaseNote = "cache "

// A renewal that is lost in a crash is repeated, so its commit need not wait for the disk.
const leaseCacheSQL = `
with taken as (
	insert into likectl_notes as n
	select $1::text, concat($2::text, ' ', extract(epoch from clock_timestamp())::bigint)
	where set_config('synchronous_commit', 'off', true) = 'off'
	on conflict (name) do update set text = excluded.text
	where split_part(n.text, ' ', 1) in ($2::text, $3::text)
		or $4::bool and abs(split_part(excluded.text, ' ', 2)::bigint - split_part(n.text, ' ', 2)::bigint) > $5::bigint
	returning true)
select exists (select from taken), coalesce((select split_part(text, ' ', 1) from likectl_notes where name = $1::text), '')`

// LeaseCache implements [store.CacheLeases].
func (s *Store) LeaseCache(ctx context.Context, l store.CacheLease) (held bool, before string, err error) {
	err = s.registryCall(ctx, "lease the cache", func(ctx context.Context) error {
		row := s.pool.QueryRow(ctx, leaseCacheSQL, leaseNote+l.Prefix, l.Server, l.Previous, l.TakeExpired, int64(l.TTL.Seconds()))
		return row.Scan(&held, &before)
	})
	return held, before, err
}

const cacheServerSQL = `
select coalesce((
	select case when extract(epoch from clock_timestamp()) - split_part(text, ' ', 2)::bigint <= $2::bigint then split_part(text, ' ', 1) end
	from likectl_notes where name = $1::text), '')`

// CacheServer implements [store.CacheLeases].
func (s *Store) CacheServer(ctx context.Context, prefix string, ttl time.Duration) (server string, err error) {
	err = s.registryCall(ctx, "read the lease of the cache", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, cacheServerSQL, leaseNote+prefix, int64(ttl.Seconds())).Scan(&server)
	})
	return server, err
}
