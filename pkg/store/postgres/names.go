package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

var _ ids.Store = (*Store)(nil)

const (
	namesSQL = `select key_number, digest, name from text_ids where key_number = any($1::bigint[]) and (select likectl_holds(null, $1::bigint[], $2::bool))`

	// addNamesSQL returns the keys that it stored with their text. It never stores the text of an erased user, whose
	// row may have been missing when the erasure cleared it. $5 holds the keys' user hashes up to the last user, and item keys start at $6.
	addNamesSQL = `
with added as (
	insert into text_ids (key_number, digest, name)
	select k, d, case when k < $6::bigint and (select true from erasures where user_hash = h) then '' else n end
	from (select unnest($1::bigint[]), unnest($2::bigint[]), unnest($3::text[]), unnest($5::uuid[])) as e(k, d, n, h)
	where (select likectl_keeps(null, $1::bigint[], $4::bool))
	on conflict do nothing returning key_number, name)
select array_agg(key_number) from added where name <> ''`

	// eraseNameSQL clears the text id of user $1. If user ids are integers, $1 may by chance equal the key of an
	// item's text id. Item keys start at $2, so the second condition protects them.
	eraseNameSQL = `update text_ids set name = '' where key_number = $1::bigint and key_number < $2::bigint`
)

// Names implements [ids.Store].
func (s *Store) Names(ctx context.Context, keys []int64) (entries []ids.Entry, err error) {
	err = s.smallRead(ctx, "read text ids", func(ctx context.Context) error {
		return s.pool.collect(ctx, func(rows pgx.Rows) (err error) {
			entries, err = pgx.CollectRows(rows, pgx.RowToStructByPos[ids.Entry])
			return err
		}, namesSQL, keys, s.divided.Load())
	})
	return entries, err
}

// AddNames implements [ids.Store]. If some keys already exist, a second statement reads their rows. Its newer snapshot
// includes the rows that concurrent transactions have inserted.
func (s *Store) AddNames(ctx context.Context, entries []ids.Entry) ([]ids.Entry, error) {
	digests, texts, hashes := make([]int64, len(entries)), make([]string, len(entries)), make([][16]byte, 0, len(entries))
	for i, e := range entries {
		if digests[i], texts[i] = e.Digest, e.Text; e.Key < ids.FirstItem {
			hashes = append(hashes[:i], s.HashUser(likes.UserID(e.Key)))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	var inserted []int64
	err := withRetries(ctx, retryable, func() error {
		return s.pool.QueryRow(ctx, addNamesSQL, ids.KeysOf(entries), digests, texts, s.divided.Load(), hashes, int64(ids.FirstItem)).Scan(&inserted)
	})
	if err != nil {
		return nil, s.writeErr("store text ids", err)
	}
	added, taken := ids.Split(entries, inserted)
	if len(taken) > 0 {
		taken, err = s.Names(ctx, ids.KeysOf(taken))
	}
	return append(added, taken...), err
}
