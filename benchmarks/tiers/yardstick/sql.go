package main

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	blockedSQL = `
	array(select blocker_id from blocks where blocked_id = $1) || array(select blocked_id from blocks where blocker_id = $1)`

	// visibleSQL selects the items that user $1 may see.
	visibleSQL = `
from items i where (visibility = 'public' or owner_id = $1) and not owner_id = any(` + blockedSQL + `)`

	feedColumnsSQL = `
select 'post:' || item_id, likes, heart, up, down, array(select counter::text from reactions r where user_id = $1 and r.item_id = i.item_id)`

	feedSQL = feedColumnsSQL + visibleSQL + ` and item_id = any($2)`

	// feedLikersSQL adds up to $3 latest likers of each item, without those who block user $1 or are blocked.
	feedLikersSQL = feedColumnsSQL + `, case when likes > 0 then array(
	select user_id::text from reactions r where r.item_id = i.item_id and counter = 'likes' and not user_id = any(` + blockedSQL + `)
	order by created_at desc limit $3) end` + visibleSQL + ` and item_id = any($2)`

	likeSQL = `
with item as (select item_id, likes` + visibleSQL + ` and item_id = $2),
first as (insert into reactions (user_id, item_id, counter) select $1, item_id, 'likes' from item on conflict do nothing returning 1),
raised as (update items set likes = likes + 1 where item_id = $2 and exists (table first) returning likes)
select greatest(likes, (table raised)) from item`

	itemSQL = `
insert into items (item_id, owner_id, visibility) values ($1, $2, $3)
on conflict (item_id) do update set owner_id = $2, visibility = $3`
)

type sqlService struct {
	db  *pgxpool.Pool
	key signingKey
}

func serveSQL(ctx context.Context, address string, key signingKey, dsn string) error {
	config, err := pgxpool.ParseConfig(dsn)
	if err != nil {
		return err
	}
	if !strings.Contains(dsn, "pool_max_conns") {
		config.MaxConns *= 2
	}
	config.ConnConfig.RuntimeParams["plan_cache_mode"] = "force_generic_plan" // planning would cost more than running
	db, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer db.Close()
	s, routes := sqlService{db, key}, http.NewServeMux()
	routes.Handle("GET /v1/reactions", s.signedIn(s.feed))
	routes.Handle("POST /v1/like", s.signedIn(s.like))
	routes.Handle("PUT /v1/items", s.signedIn(s.putItem))
	server := &http.Server{Addr: address, Handler: routes}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	return server.ListenAndServe()
}

func (s sqlService) signedIn(handle func(r *http.Request, user string) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user, err := s.key.user(r.Header.Get("Authorization"))
		if err != nil {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		response, err := handle(r, user)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		body, _ := json.Marshal(response) // the responses hold only strings and integers
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = w.Write(body)
	}
}

type itemCounts struct {
	Likes int32 `json:"likes"`
	Heart int32 `json:"heart"`
	Up    int32 `json:"up"`
	Down  int32 `json:"down"`
}

type feedResponse struct {
	Counts map[string]itemCounts `json:"counts"`
	Mine   map[string][]string   `json:"mine"`
	Likers map[string][]string   `json:"likers,omitempty"`
}

func (s sqlService) feed(r *http.Request, user string) (any, error) {
	var row struct {
		itemCounts
		name         string
		mine, likers []string
	}
	items := strings.Split(r.FormValue("item_ids"), ",")
	feed := feedResponse{Counts: make(map[string]itemCounts, len(items)), Mine: map[string][]string{}}
	sql, args := feedSQL, []any{user, items}
	columns := []any{&row.name, &row.Likes, &row.Heart, &row.Up, &row.Down, &row.mine}
	if n, _ := strconv.Atoi(r.FormValue("likers")); n > 0 {
		feed.Likers = make(map[string][]string, len(items))
		sql, args = feedLikersSQL, append(args, n)
		columns = append(columns, &row.likers)
	}

	rows, err := s.db.Query(r.Context(), sql, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() && rows.Scan(columns...) == nil {
		if feed.Counts[row.name] = row.itemCounts; len(row.mine) > 0 {
			feed.Mine[row.name] = row.mine
		}
		if feed.Likers != nil {
			feed.Likers[row.name] = row.likers
		}
	}
	return feed, rows.Err()
}

func (s sqlService) like(r *http.Request, user string) (any, error) {
	var request likeRequest
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return nil, err
	}
	response := &likeResponse{Status: "liked"}
	return response, s.db.QueryRow(r.Context(), likeSQL, user, request.Item).Scan(&response.Count)
}

func (s sqlService) putItem(r *http.Request, _ string) (any, error) {
	var request itemRequest
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return nil, err
	}
	_, err := s.db.Exec(r.Context(), itemSQL, request.Item, request.Owner, request.Visibility)
	return request, err
}
