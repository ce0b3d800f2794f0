package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/harness/runner"
)

// likeFunc stores one like and returns the item's count.
type likeFunc func(ctx context.Context, item, user int64) (count int64, err error)

// frontTimeout is the timeout for request headers and for shutdown.
const frontTimeout = 30 * time.Second

// Connection pool sizes. Postgres was fastest with 16; Redis benefits from more.
const (
	naiveSessions = 16
	redisSessions = 64
)

// front starts a child process that serves HTTP in front of the given backend.
func (l *lab) front(ctx context.Context, kind, backend string) (*process.Process, error) {
	return process.Start(ctx, l.Dir, nil, l.Self, func(addr string) []string {
		return []string{"front", kind + "=" + backend, addr}
	})
}

// front is the main function of the child process. It serves likes with plain net/http and no authentication. The
// backend is "naive=DSN" for Postgres, or "redis=ADDRESS" for Redis.
func front(ctx context.Context, backend, addr string) error {
	like, end, err := openFront(ctx, backend)
	if err != nil {
		return err
	}
	defer end()
	s := &http.Server{Addr: addr, Handler: likeHandler(like), ReadHeaderTimeout: frontTimeout}
	go func() {
		<-ctx.Done()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), frontTimeout)
		defer cancel()
		_ = s.Shutdown(ctx) // any remaining connections close when the process exits
	}()
	if err := s.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	<-ctx.Done()
	return nil
}

func openFront(ctx context.Context, backend string) (like likeFunc, end func(), err error) {
	const naive, scripted = "naive=", "redis="
	if len(backend) > len(scripted) && backend[:len(scripted)] == scripted {
		c := baseline.RedisClient(backend[len(scripted):], redisSessions)
		return func(ctx context.Context, item, user int64) (int64, error) {
			return baseline.RedisLike(ctx, c, item, user)
		}, func() { _ = c.Close() }, nil
	}
	config, err := pgxpool.ParseConfig(backend[len(naive):])
	if err != nil {
		return nil, nil, err
	}
	config.MaxConns = naiveSessions
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, nil, err
	}
	return func(ctx context.Context, item, user int64) (int64, error) { return naiveLike(ctx, pool, item, user) }, pool.Close, nil
}

// naiveLike stores a like in the typical naive way: one transaction inserts it and then increments the counter.
func naiveLike(ctx context.Context, pool *pgxpool.Pool, item, user int64) (count int64, err error) {
	err = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		added, err := tx.Exec(ctx, `insert into user_likes (user_id, item_id, item_type) values ($1, $2, 1) on conflict do nothing`, user, item)
		if err != nil {
			return err
		}
		if added.RowsAffected() == 0 {
			return tx.QueryRow(ctx, `select like_count from counters where item_id = $1 and item_type = 1`, item).Scan(&count)
		}
		return tx.QueryRow(ctx, `insert into counters (item_id, item_type, like_count) values ($1, 1, 1)
			on conflict (item_id, item_type) do update set like_count = counters.like_count + 1, updated_at = now()
			returning like_count`, item).Scan(&count)
	})
	return count, err
}

// likeHandler serves POST /like, with a body such as {"item":1,"user":2}.
func likeHandler(like likeFunc) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /like", func(w http.ResponseWriter, r *http.Request) {
		var in struct{ Item, User int64 }
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&in); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		count, err := like(r.Context(), in.Item, in.User)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]int64{"count": count}) // fails only if the client has left
	})
	return mux
}

// frontScript sends likes to the plain HTTP handler.
func frontScript(addr string, t runner.Traffic) func(int) runner.Script {
	return func(int) runner.Script {
		p := runner.NewPicker(t)
		var body []byte
		return runner.Script{Good: runner.Status200, Next: func(b []byte) ([]byte, int64) {
			item, user := p.Like()
			body = strconv.AppendInt(append(body[:0], `{"item":`...), item, 10)
			body = append(strconv.AppendInt(append(body, `,"user":`...), user, 10), '}')
			return runner.Post(b, addr, "/like", "", body), 1
		}}
	}
}

// naive measures an HTTP handler that runs two statements per like.
func (l *lab) naive(ctx context.Context, t runner.Traffic, connections int, d time.Duration) (runner.Sample, error) {
	return l.pg.Round(ctx, baseline.TwoStatements(), func(name string) (out runner.Sample, unsure int64, err error) {
		f, err := l.front(ctx, "naive", l.pg.DSN(name))
		if err != nil {
			return out, 0, err
		}
		out, unsure, err = drive(ctx, f.Addr, connections, d, map[string]int{runner.Server: f.PID(), runner.Database: l.pg.PID}, frontScript(f.Addr, t))
		if err = errors.Join(err, f.Stop()); err != nil {
			return out, 0, fmt.Errorf("%w\n%s", err, f.Tail())
		}
		return out, unsure, nil
	})
}

// behindFront measures the Redis script for likes when it is called through a minimal HTTP server.
func (l *lab) behindFront(ctx context.Context, r *baseline.Redis, t runner.Traffic, connections int, d time.Duration) (runner.Sample, error) {
	return r.Round(ctx, func(*redis.Client) (s runner.Sample, unsure int64, err error) {
		f, err := l.front(ctx, "redis", r.Addr())
		if err != nil {
			return s, 0, err
		}
		defer func() { err = errors.Join(err, f.Stop()) }()
		return drive(ctx, f.Addr, connections, d, map[string]int{runner.Server: f.PID(), runner.Database: r.PID}, frontScript(f.Addr, t))
	})
}
