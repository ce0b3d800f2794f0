package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"likectl/benchmarks/harness/oldstore"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// fillHistories stores the old likes. The site must have its items already, since they bring the text ids of all users.
func (s *site) fillHistories(ctx context.Context) error {
	users, err := s.keysOf(ctx, ids.Users, s.Users)
	if err != nil {
		return err
	}
	items, err := s.keysOf(ctx, ids.Items, s.Items)
	if err != nil {
		return err
	}
	parts := make([][]oldstore.Like, s.databases)
	for _, l := range s.histories.InOrderOfTime() {
		stored := oldstore.Like{User: users[l.User], Item: items[l.Item]}
		slot := shard.Slot(likes.Item{Type: oldstore.ItemType, ID: likes.ItemID(stored.Item)})
		home := slot * s.databases / shard.Slots
		parts[home] = append(parts[home], stored)
	}
	for i, part := range parts {
		err := s.pg[i].On(ctx, s.databaseName(i), func(conn *pgx.Conn) error { return oldstore.Fill(ctx, conn, part) })
		if err != nil {
			return err
		}
	}
	return nil
}

// keysOf returns the keys of the text ids of the first users or items, by their numbers.
func (s *site) keysOf(ctx context.Context, kind ids.Kind, last int64) ([]int64, error) {
	stored := map[string]int64{}
	for _, pool := range s.pools {
		var name string
		var key int64
		rows, _ := pool.Query(ctx, "select name, key_number from text_ids where key_number / $1 = $2", int64(ids.FirstItem), int64(kind))
		_, err := pgx.ForEachRow(rows, []any{&name, &key}, func() error {
			stored[name] = key
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	keys := make([]int64, 1+last)
	for number := int64(1); number <= last; number++ {
		keys[number] = stored[string(s.Append(nil, kind, number))]
		if keys[number] == 0 {
			return nil, fmt.Errorf("number %d of the %v has no text id", number, kind)
		}
	}
	return keys, nil
}

// fillHistories stores the old likes of the SQL service, if the dataset has any.
func (y *yardstick) fillHistories(ctx context.Context, conn *pgx.Conn) error {
	if y.histories == nil {
		return nil
	}
	all := y.histories.InOrderOfTime()
	times := oldstore.NewTimes(len(all))
	rows := pgx.CopyFromSlice(len(all), func(i int) ([]any, error) {
		var user, item pgtype.UUID
		if err := user.Scan(y.User(all[i].User)); err != nil {
			return nil, err
		}
		err := item.Scan(y.Item(all[i].Item))
		return []any{user, item, reactions[0], times.Of(i)}, err
	})
	return oldstore.Copy(ctx, conn, "reactions", []string{"user_id", "item_id", "counter", "created_at"}, rows)
}
