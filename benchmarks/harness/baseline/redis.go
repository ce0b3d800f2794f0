package baseline

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"likectl/benchmarks/harness/runner"
	containers "likectl/testcontainers"
)

// likeScript adds user ARGV[1] to the likers of item KEYS[1], increments the count if the like is new, and returns the
// count.
var likeScript = redis.NewScript(`if redis.call('sadd', KEYS[1], ARGV[1]) == 1 then return redis.call('incr', KEYS[2]) end
return tonumber(redis.call('get', KEYS[2]))`)

// auditScript compares each item's count with the size of its set of likers.
const auditScript = `local edges, counted, drifted = 0, 0, 0
for _, key in ipairs(redis.call('keys', 'l:*')) do
	local n, c = redis.call('scard', key), tonumber(redis.call('get', 'n' .. string.sub(key, 2)) or '0')
	edges, counted = edges + n, counted + c
	if n ~= c then drifted = drifted + 1 end
end
return {edges, counted, drifted}`

// Redis is a Redis server that persists its data in an append-only file.
type Redis struct {
	*containers.Redis

	PID int
}

// OpenRedis starts a server with the given appendfsync policy, such as "always" or "everysec".
func OpenRedis(ctx context.Context, fsync string) (*Redis, error) {
	server, err := containers.OpenRedis(ctx, "--appendonly", "yes", "--appendfsync", fsync)
	if err != nil {
		return nil, err
	}
	pid, err := server.ProcessID(ctx)
	if err != nil {
		return nil, errors.Join(err, server.Close()) //nolint:contextcheck // cleanup must run even if ctx is cancelled
	}
	return &Redis{server, pid}, nil
}

// RedisClient returns a client with the given pool size. The caller must close it.
func RedisClient(addr string, connections int) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, PoolSize: connections, MaxRetries: -1, ReadTimeout: 30 * time.Second, PoolTimeout: 30 * time.Second})
}

// Durability returns the server's persistence settings. It fails unless appendonly is on and appendfsync has the
// given value.
func (r *Redis) Durability(ctx context.Context, fsync string) (all []Setting, err error) {
	c := RedisClient(r.Addr(), 1)
	defer func() { err = errors.Join(err, c.Close()) }()
	for _, name := range []string{"appendonly", "appendfsync"} {
		value, err := c.ConfigGet(ctx, name).Result()
		if err != nil {
			return nil, err
		}
		all = append(all, Setting{"Redis " + fsync, name, value[name]})
	}
	return all, requireSettings(all, "appendonly", "yes", "appendfsync", fsync)
}

// RedisLike stores one like and returns the item's count.
func RedisLike(ctx context.Context, c *redis.Client, item, user int64) (count int64, err error) {
	id := strconv.FormatInt(item, 10)
	return likeScript.Run(ctx, c, []string{"l:" + id, "n:" + id}, user).Int64()
}

// Direct measures n clients that call likeScript directly, each on its own connection.
func (r *Redis) Direct(ctx context.Context, t runner.Traffic, n int, d time.Duration) (runner.Sample, error) {
	return r.Round(ctx, func(c *redis.Client) (runner.Sample, int64, error) {
		c = RedisClient(r.Addr(), n)
		pickers := make([]*runner.Picker, n)
		for i := range pickers {
			pickers[i] = runner.NewPicker(t)
		}
		m := runner.NewMeter(true, map[string]int{runner.Database: r.PID})
		s, err := runner.Callers(ctx, n, d, func(ctx context.Context, i int) error {
			item, user := pickers[i].Like()
			_, err := RedisLike(ctx, c, item, user)
			return err
		})
		s.CPU = m.PerLike(s.Done)
		return s, 0, errors.Join(err, c.Close())
	})
}

// Round empties the server, calls run, and then checks each count against its set of likers. It reports the growth of
// the append-only file as Sample.WAL. It does not measure fsyncs.
func (r *Redis) Round(ctx context.Context, run func(*redis.Client) (runner.Sample, int64, error)) (s runner.Sample, err error) {
	c := RedisClient(r.Addr(), 1)
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := c.FlushAll(ctx).Err(); err != nil {
		return s, err
	}
	before, err := aofSize(ctx, c)
	if err != nil {
		return s, err
	}
	s, unsure, err := run(c)
	if err != nil {
		return s, err
	}
	after, err := aofSize(ctx, c)
	if err != nil {
		return s, err
	}
	if after > before { // the file shrinks if Redis rewrites it during the round
		s.WAL = float64(after-before) / float64(max(1, s.Done))
	}
	sums, err := c.Eval(ctx, auditScript, nil).Int64Slice()
	if err != nil {
		return s, fmt.Errorf("compare counts with sets: %w", err)
	}
	return s, runner.Account{Edges: sums[0], Counted: sums[1], Drifted: sums[2]}.Settle(s.Done, unsure)
}

// aofSize returns the size of the append-only file.
func aofSize(ctx context.Context, c *redis.Client) (int64, error) {
	info, err := c.InfoMap(ctx, "persistence").Result()
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(info["Persistence"]["aof_current_size"], 10, 64)
}
