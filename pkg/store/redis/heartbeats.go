package redis

import (
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// The heartbeats are one hash, with these fields for database D and partition P. Times are Unix microseconds.
//
//	D:P             AT:EPOCH
//	D:P:applied     AT:APPLIED
//	D:P:sets        AT:RUN
//	D:P:partial     AT:EPOCH:APPLIED:RUN:PENDING, a partial heartbeat; a whole one deletes it
//	D:P:checkpoint  AT:EPOCH:RUN:NEXT
//
// A release ignores the fields that it does not know. So the second and third count only if they repeat the time of the first.
const appliedSuffix, setsSuffix, partialSuffix, checkpointSuffix = ":applied", ":sets", ":partial", ":checkpoint"

// heartbeatScript stores each value that is newer than the stored one. ARGV has four entries for each: the field, its value,
// and the values of :applied and :sets if it is a main field. Unix microseconds are below 2^53, so Lua compares them exactly.
var heartbeatScript = driver.NewScript(`
for i = 1, #ARGV, 4 do
  local field, value = ARGV[i], ARGV[i + 1]
  local old = redis.call('HGET', KEYS[1], field)
  local was = old and tonumber(string.match(old, '^%d+')) or -1
  local newer = tonumber(string.match(value, '^%d+')) > was
  if newer and ARGV[i + 2] == '' then
    redis.call('HSET', KEYS[1], field, value)
  elseif newer then
    redis.call('HSET', KEYS[1], field, value, field .. '` + appliedSuffix + `', ARGV[i + 2], field .. '` + setsSuffix + `', ARGV[i + 3])
    redis.call('HDEL', KEYS[1], field .. '` + partialSuffix + `')
  end
end
return 1`)

var _ store.Heartbeats = (*Store)(nil)

func (s *Store) heartbeatsKey() string { return s.cfg.Prefix + "beats" }

// Heartbeat implements [store.Heartbeats].
func (s *Store) Heartbeat(ctx context.Context, heartbeats []store.Heartbeat) error {
	return s.heartbeatIn(ctx, s.heartbeatsKey(), heartbeats)
}

func (s *Store) heartbeatIn(ctx context.Context, key string, heartbeats []store.Heartbeat) error {
	if len(heartbeats) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	args := make([]any, 0, 8*len(heartbeats))
	for _, b := range heartbeats {
		if b.At.Before(time.Unix(0, 0)) || b.Epoch < 0 || micros(b.Applied) < 0 {
			return likes.Errorf(likes.ErrInvalid, "beat of database %d, partition %d: at %v in epoch %d, the log applied up to %v",
				b.Database, b.Partition, b.At, b.Epoch, b.Applied)
		}
		args = appendHeartbeat(args, b)
	}
	if err := s.gate.refusal(); err != nil {
		return writeErr("put", "cluster", err)
	}
	if err := heartbeatScript.Run(ctx, s.client, []string{key}, args...).Err(); err != nil {
		s.failed(ctx, nil, err)
		return likes.Errorf(likes.ErrUncertain, "write %d heartbeats to %s: %w", len(heartbeats), s, err)
	}
	return nil
}

// appendHeartbeat appends the arguments of heartbeatScript.
func appendHeartbeat(args []any, b store.Heartbeat) []any {
	field := joinNumbers(int64(b.Database), int64(b.Partition))
	at := b.At.UnixMicro()
	if b.Partial {
		value := fmt.Sprintf("%s:%x", joinNumbers(at, int64(b.Epoch), micros(b.Applied), b.SetRun), b.PendingSets)
		return append(args, field+partialSuffix, value, "", "")
	}
	args = append(args, field, joinNumbers(at, int64(b.Epoch)), joinNumbers(at, micros(b.Applied)), joinNumbers(at, b.SetRun))
	if c := b.Checkpoint; c.SetRun != 0 {
		args = append(args, field+checkpointSuffix, joinNumbers(micros(c.At), int64(c.Epoch), c.SetRun, c.Next), "", "")
	}
	return args
}

// Heartbeats implements [store.Heartbeats]. It skips malformed heartbeats, which is safe because readers then bypass the cache.
func (s *Store) Heartbeats(ctx context.Context) ([]store.Heartbeat, error) {
	if err := s.gate.refusal(); err != nil {
		return nil, readErr("cluster", err)
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	fields, err := s.client.HGetAll(ctx, s.heartbeatsKey()).Result()
	if err != nil {
		s.failed(ctx, nil, err)
		return nil, likes.Errorf(likes.ErrUnavailable, "read heartbeats in %s: %w", s, err)
	}
	return parseHeartbeats(fields), nil
}

func parseHeartbeats(fields map[string]string) []store.Heartbeat {
	heartbeats := make([]store.Heartbeat, 0, len(fields)/3)
	for field, value := range fields {
		place, partial := strings.CutSuffix(field, partialSuffix)
		var cluster, partition int64
		if !splitNumbers(place, &cluster, &partition) {
			continue
		}
		var b store.Heartbeat
		var ok bool
		if partial {
			b, ok = parsePartialHeartbeat(value)
		} else {
			b, ok = parseWholeHeartbeat(fields, field)
		}
		if ok {
			b.Database = int(cluster)
			b.Partition = int(partition)
			heartbeats = append(heartbeats, b)
		}
	}
	return heartbeats
}

func parseWholeHeartbeat(fields map[string]string, field string) (store.Heartbeat, bool) {
	var at, epoch, of, applied, run, next int64
	if !splitNumbers(fields[field], &at, &epoch) {
		return store.Heartbeat{}, false
	}
	if !splitNumbers(fields[field+appliedSuffix], &of, &applied) || of != at {
		return store.Heartbeat{}, false
	}

	b := store.Heartbeat{At: time.UnixMicro(at).UTC(), Epoch: likes.Epoch(epoch), Applied: fromMicros(applied)}
	if splitNumbers(fields[field+setsSuffix], &of, &run) && of == at {
		b.SetRun = run
	}
	if splitNumbers(fields[field+checkpointSuffix], &of, &epoch, &run, &next) {
		b.Checkpoint = store.Checkpoint{At: fromMicros(of), Epoch: likes.Epoch(epoch), SetRun: run, Next: next}
	}
	return b, true
}

func parsePartialHeartbeat(value string) (store.Heartbeat, bool) {
	last := strings.LastIndexByte(value, ':')
	pending, err := hex.DecodeString(value[last+1:])
	if last < 0 || err != nil || len(pending) != len(store.SetSlots{}) {
		return store.Heartbeat{}, false
	}
	var at, epoch, applied, run int64
	ok := splitNumbers(value[:last], &at, &epoch, &applied, &run)
	return store.Heartbeat{
		At: fromMicros(at), Epoch: likes.Epoch(epoch), Applied: fromMicros(applied), SetRun: run,
		Partial: true, PendingSets: store.SetSlots(pending),
	}, ok
}

// micros returns Unix microseconds, or 0 for the zero time.
func micros(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

func fromMicros(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.UnixMicro(n).UTC()
}

func joinNumbers(numbers ...int64) string {
	b := make([]byte, 0, 80)
	for _, n := range numbers {
		b = strconv.AppendInt(b, n, 10)
		b = append(b, ':')
	}
	return string(b[:len(b)-1])
}

// splitNumbers parses exactly so many non-negative integers, separated by colons.
func splitNumbers(text string, numbers ...*int64) bool {
	if strings.Count(text, ":") != len(numbers)-1 {
		return false
	}
	for _, to := range numbers {
		first, rest, _ := strings.Cut(text, ":")
		n, err := strconv.ParseInt(first, 10, 64)
		if err != nil || n < 0 {
			return false
		}
		*to = n
		text = rest
	}
	return true
}
