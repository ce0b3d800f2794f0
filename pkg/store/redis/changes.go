package redis

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// The log of changed counts is one hash. Readers create it, and poll it with a cursor of its id and the last number:
//
//	id           random, so that readers notice a log that was evicted, flushed or replaced
//	servers      the replication id, the cluster's masters and the owner's term when it was created
//	created      the time of that, in milliseconds
//	first, last  the range of announcements that it still has, and their total size in the field bytes
//	NUMBER       an announcement: the counter, type and id of each count. Those with counter 0 hold the value of the count before them

const (
	changeLen = 2 + 2 + 8
	// maxLogBytes and maxLogEntries limit the log, and with that the cost of a poll.
	maxLogBytes, maxLogEntries = 32768 * changeLen, 4096
	// maxLogRate is the bytes a second that readers can follow with four polls.
	maxLogRate = 4 * maxLogBytes
	// maxValueRate is the rate above which keys go without their values, which take up to four times the space.
	maxValueRate = maxLogRate / 8
	// deletionPace is the interval between a process's deletions of a log that readers cannot follow.
	deletionPace = 20 * time.Millisecond
	// unsettledFor is how long the log is incomplete after a failover. For that long, writers may still use the old
	// master, and the new one may hold outdated values; see history.go.
	unsettledFor = youngFor + youngTTL + time.Second
	// warnAfterPolls is the number of failed polls in a row that is worth a warning.
	warnAfterPolls = 20
)

// announceScript appends ARGV[1] and trims the log to the limits in ARGV[2] and ARGV[3]. If the announcement cannot be
// stored, it deletes the log, which tells readers that anything may have changed.
var announceScript = driver.NewScript(`
local log, call = KEYS[1], redis.call
local last = tonumber(redis.pcall('HGET', log, 'last') or '')
if not last or type(redis.pcall('HSET', log, last + 1, ARGV[1])) ~= 'number' then return call('DEL', log) end
local first, bytes = tonumber(call('HGET', log, 'first')), call('HGET', log, 'bytes') + #ARGV[1]
while bytes > tonumber(ARGV[2]) or last + 1 - first >= tonumber(ARGV[3]) do
  bytes = bytes - #call('HGET', log, first)
  call('HDEL', log, first)
  first = first + 1
end
call('HSET', log, 'first', first, 'last', last + 1, 'bytes', bytes)
return call('PEXPIRE', log, 86400000)`)

// changesScript takes the cursor, the servers and an id for a new log. It replaces a log of other servers, unless that
// argument is empty. It returns the field servers, the log's age and the next cursor, followed by the new announcements if
// it has all of them.
const changesScript = `
local log, call = KEYS[1], redis.call
local time, servers = call('TIME'), redis.pcall('HGET', log, 'servers')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
if ARGV[2] == '' then
  if type(servers) ~= 'string' then return {''} end
elseif servers ~= ARGV[2] then
  servers = ARGV[2]
  call('DEL', log)
  call('HSET', log, 'id', ARGV[3], 'servers', servers, 'created', string.format('%.0f', now), 'first', 1, 'last', 0, 'bytes', 0)
  call('PEXPIRE', log, 86400000)
end
local id, last = call('HGET', log, 'id'), call('HGET', log, 'last')
local reply = {servers, string.format('%.0fms', now - call('HGET', log, 'created')), id .. ':' .. last}
local of, seen = string.match(ARGV[1], '(%w+):(%d+)')
if of == id and seen + 1 >= tonumber(call('HGET', log, 'first')) then
  local new = {}
  for n = seen + 1, tonumber(last) do new[#new + 1] = call('HGET', log, n) end
  reply[4] = table.concat(new)
end
return reply`

func (s *Store) changesKey() []string { return []string{s.cfg.Prefix + "changed"} }

// byteRate counts the bytes of this second and the last.
type byteRate struct {
	mu            sync.Mutex
	since         time.Time
	current, last int
}

// add returns the larger of the two counts.
func (r *byteRate) add(now time.Time, n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch passed := now.Sub(r.since); {
	case passed >= 2*time.Second:
		r.since, r.last, r.current = now, 0, 0
	case passed >= time.Second:
		r.since, r.last, r.current = now, r.current, 0
	}
	r.current += n
	return max(r.current, r.last)
}

func isValue(k store.Key) bool { return k.Counter == 0 }

// Announce implements localcache.ChangeLog.
func (s *Store) Announce(ctx context.Context, keys []store.Key) (err error) {
	if len(keys) == 0 {
		return nil
	}
	if rate := max(s.announced.add(time.Now(), 0), s.polled.add(time.Now(), 0)); rate+len(keys)*changeLen > maxValueRate || !slices.ContainsFunc(keys, isValue) {
		keys = slices.Compact(slices.DeleteFunc(slices.SortedFunc(slices.Values(keys), store.Key.Compare), isValue))
	}
	if size := len(keys) * changeLen; s.announced.add(time.Now(), size) > maxLogRate || size > maxLogBytes {
		// Readers would miss changes anyway. Deleting tells them so, and spares the one node that has the log.
		err = s.logDeletions.Read(ctx, s.changesKey(), make([]struct{}, 1))
	} else {
		err = s.writeLog(ctx, func(ctx context.Context) error {
			return announceScript.Run(ctx, s.client, s.changesKey(), encodeChanges(keys), maxLogBytes, maxLogEntries).Err()
		})
	}
	if err != nil {
		return likes.Errorf(likes.ErrUncertain, "announce changed counts in %s: %w", s, err)
	}
	return nil
}

// newLogDeletions lets the writers of a process share deletions of the log. Each waits for one that begins after its call.
func (s *Store) newLogDeletions() *coalesce.Reader[string, struct{}] {
	const neverFull = 2 // all callers name the same key
	return coalesce.New(1, neverFull, func(ctx context.Context, keys []string, _ []struct{}) error {
		return s.writeLog(ctx, func(ctx context.Context) error { return s.client.Del(ctx, keys...).Err() })
	}).Pace(deletionPace)
}

func (s *Store) writeLog(ctx context.Context, write func(context.Context) error) error {
	if err := s.gate.refusal(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, dialFactor*s.cfg.Timeout)
	defer cancel()
	err := write(ctx)
	if err != nil {
		s.failed(ctx, nil, err)
	}
	return err
}

//nolint:gosec // the conversions preserve all bits
func encodeChanges(keys []store.Key) []byte {
	b := make([]byte, 0, len(keys)*changeLen)
	for _, k := range keys {
		b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b, uint16(k.Counter)), uint16(k.Item.Type))
		b = binary.BigEndian.AppendUint64(b, uint64(k.Item.ID))
	}
	return b
}

// Changes implements localcache.ChangeLog.
//
//nolint:gosec // the conversions preserve all bits
func (s *Store) Changes(ctx context.Context, cursor string) (keys []store.Key, next string, complete bool, err error) {
	if err := s.gate.refusal(); err != nil {
		return nil, "", false, readErr("cluster", err)
	}

	ctx, cancel := context.WithTimeout(ctx, dialFactor*s.cfg.Timeout)
	defer cancel()
	reply, err := s.readLog(ctx, cursor)
	if err != nil {
		s.failed(ctx, nil, err)
		if s.failedPolls.Add(1) == warnAfterPolls {
			s.cfg.Logger.WarnContext(ctx, "the log of changed counts cannot be read, so instances ask Redis for counts more often; "+
				"if Redis is up, check that its user may run EVAL, INFO and TIME", "redis", s.String(), "error", err)
		}
		return nil, "", false, likes.Errorf(likes.ErrUnavailable, "read changed counts in %s: %w", s, err)
	}
	s.failedPolls.Store(0)

	// A new process knows only the log's age. After a flush, a running process knows that the servers are older.
	age, _ := time.ParseDuration(reply[1])
	servers := s.servers.Load()
	if servers == nil || servers.label != reply[0] {
		servers = &history{label: reply[0], since: time.Now().Add(-max(age, 0))}
		s.servers.Store(servers)
	}
	if time.Since(servers.since) < unsettledFor {
		return nil, "", false, nil
	}

	if len(reply) < 4 {
		return nil, reply[2], false, nil
	}
	next, changes := reply[2], reply[3]
	s.polled.add(time.Now(), len(changes))
	for b := range slices.Chunk([]byte(changes), changeLen) {
		if len(b) < changeLen {
			return nil, next, false, nil
		}
		item := likes.Item{Type: likes.ItemType(binary.BigEndian.Uint16(b[2:])), ID: likes.ItemID(binary.BigEndian.Uint64(b[4:]))}
		keys = append(keys, store.Key{Counter: likes.Counter(binary.BigEndian.Uint16(b)), Item: item})
	}
	return keys, next, true, nil
}

// readLog runs changesScript, and returns a reply that is of the current servers. INFO goes in the same pipeline, because
// some services refuse it in scripts.
func (s *Store) readLog(ctx context.Context, cursor string) ([]string, error) {
	n, err := s.client.MasterForKey(ctx, s.changesKey()[0]) // this loads s.masters
	if err != nil {
		return nil, err
	}

	asking, servers := false, ""
	for range 3 { // a redirection, a log of other servers, and the new log
		p := n.Pipeline()
		info := p.Info(ctx, "replication")
		if asking {
			p.Do(ctx, "asking")
		}
		script := p.Eval(ctx, changesScript, s.changesKey(), cursor, servers, rand.Text())
		execPipeline(ctx, p)

		reply, err := script.StringSlice()
		if to := s.askedNode(ctx, err); to != nil {
			n, asking = to, true
			continue
		}
		if err := cmp.Or(info.Err(), err); err != nil {
			return nil, err
		}

		// Accept the reply only if the log belongs to the current servers.
		if infoField(info.Val(), "role") != "master" {
			return nil, errReplica
		}
		id := infoField(info.Val(), "master_replid")
		if id == "" {
			return nil, errNoHistory
		}
		servers = fmt.Sprint(id, s.masters.Load(), s.gate.term())
		if reply[0] == servers {
			return reply, nil
		}
	}
	return nil, errors.New("the servers keep changing")
}

// askedNode returns the master that an ASK error names, or nil. A key gets that error while its slot moves.
func (s *Store) askedNode(ctx context.Context, err error) (to *driver.Client) {
	if addr, ok := driver.IsAskError(err); ok {
		_ = s.client.ForEachMaster(ctx, func(_ context.Context, n *driver.Client) error {
			if name(n) == addr {
				to = n
			}
			return nil
		})
	}
	return to
}
