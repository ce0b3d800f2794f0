package main

import (
	"bytes"
	"database/sql"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
)

// eachDatabase opens the database of each embedded region.
func (s *service) eachDatabase(mode string, use func(*sql.DB)) {
	folders, _ := filepath.Glob(filepath.Join(s.dir, s.data, "regions", "*"))
	for _, folder := range append(folders, filepath.Join(s.dir, s.data)) {
		db, err := sql.Open("sqlite", "file:"+datadir.DatabaseIn(folder)+"?_pragma=busy_timeout(60000)&mode="+mode)
		require.NoError(s.t, err)
		use(db)
		require.NoError(s.t, db.Close())
	}
}

// eachRow reads all tables, without the service's declarations of them.
func (s *service) eachRow(visit func(table string, row []any)) {
	s.eachDatabase("ro", func(db *sql.DB) {
		for _, name := range s.query(db, "SELECT name FROM sqlite_schema WHERE type = 'table'") {
			for _, row := range s.query(db, fmt.Sprint("SELECT * FROM ", name[0])) {
				visit(fmt.Sprint(name[0]), row)
			}
		}
	})
}

func (s *service) query(db *sql.DB, query string) (all [][]any) {
	rows, err := db.Query(query)
	require.NoError(s.t, err)
	defer func() { _ = rows.Close() }()
	columns, err := rows.Columns()
	require.NoError(s.t, err)
	for rows.Next() {
		row, into := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			into[i] = &row[i]
		}
		require.NoError(s.t, rows.Scan(into...))
		all = append(all, row)
	}
	require.NoError(s.t, rows.Err())
	return all
}

var announcedRedis = regexp.MustCompile(`redis [a-z ]*(127\.0\.0\.1:\d+)`)

// redisKeys returns a user's keys in the in-process Redis of each region. It removes their expiry, which is only seconds
// away in a new Redis.
func (s *service) redisKeys(user int64) (all []string) {
	if s.server == nil {
		return nil
	}
	for _, match := range announcedRedis.FindAllStringSubmatch(s.log.String(), -1) {
		client := redis.NewClient(&redis.Options{Addr: match[1]})
		keys, err := client.Keys(s.t.Context(), fmt.Sprint("*", user, "*")).Result()
		require.NoError(s.t, err)
		for _, key := range keys {
			require.NoError(s.t, client.Persist(s.t.Context(), key).Err())
		}
		require.NoError(s.t, client.Close())
		all = append(all, keys...)
	}
	return all
}

// tracesOf returns a function that lists the tables and Redis keys that name a user. Call tracesOf before the erasure.
func (s *service) tracesOf(user string) func() []string {
	if s.external {
		return func() []string { return nil }
	}
	key := int64(-1 << 62) // of a user who has never written
	s.eachRow(func(table string, row []any) {
		if table == "text_ids" && row[2] == user {
			key, _ = row[0].(int64)
		}
	})
	s.redisKeys(key)
	return func() []string {
		found := s.redisKeys(key)
		s.eachRow(func(table string, row []any) {
			if table == "likectl_journal" && row[1] == int64(journal.OfUser(likes.UserID(key))) {
				found = append(found, table)
			}
			// The key stays reserved, and the substitute for Cassandra keeps tombstones as Cassandra does.
			mayHaveKey := table == "text_ids" || table == "registers" || slices.Contains(row, "text_ids")
			for _, value := range row {
				blob, _ := value.([]byte)
				if value == user || value == key && !mayHaveKey || bytes.Contains(blob, binary.BigEndian.AppendUint64(nil, uint64(key))) {
					found = append(found, table)
				}
			}
		})
		return found
	}
}

// withReceipt runs a command that erases or merges a user. Nothing may name the user once the receipt is signed.
func (s *service) withReceipt(user string, args ...string) {
	traces := s.tracesOf(user)
	s.run(append(args, "--receipt", user+".json")...)
	require.Empty(s.t, traces())
}
