package redis

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/store"
)

// Each Bloom filter is stored as one Redis string: a header block, followed by the filter's data blocks. Unlike cached
// counts, a filter need not be discarded after a Redis failover, because its readers tolerate an older state.

var _ store.BlockCache = (*Store)(nil)

const (
	// blocksTTL is the TTL of a Bloom filter in Redis, so that a filter which is no longer used expires. ReadBlocks
	// renews the TTL when it is called with no block indexes, to read only the filter's header.
	blocksTTL = 7 * 24 * time.Hour
	// uploadTTL is the TTL of a partly uploaded filter, so that Redis removes it if the uploading process dies.
	uploadTTL = 10 * time.Minute
	// These constants limit the number of filter blocks per round trip, so that each trip ends well within the timeout.
	tripBlocks, uploadBlocks = 512, 4096
)

var (
	// readBlocksScript returns a filter's header and the requested blocks. Its arguments are the TTL in seconds,
	// followed by the indexes of the blocks.
	readBlocksScript = driver.NewScript(`
local n = math.floor(redis.call('STRLEN', KEYS[1]) / 64) - 1
if n < 1 then return '' end
if #ARGV == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
local out = {redis.call('GETRANGE', KEYS[1], '0', '63')}
for i = 2, #ARGV do
  local at = (ARGV[i] % n + 1) * 64
  out[i] = redis.call('GETRANGE', KEYS[1], at, at + 63)
end
return table.concat(out)`)

	// writeBlocksScript overwrites parts of a filter, provided that the filter's header equals ARGV[1]. The other
	// arguments are pairs of a byte offset and the bytes to write there.
	writeBlocksScript = driver.NewScript(`
if redis.call('GETRANGE', KEYS[1], '0', '63') ~= ARGV[1] then return '' end
for i = 2, #ARGV, 2 do redis.call('SETRANGE', KEYS[1], ARGV[i], ARGV[i + 1]) end
return ''`)

	// uploadScript writes one part of a Bloom filter, ARGV[4], at offset ARGV[3] of the temporary key KEYS[1]. The key's
	// header must be ARGV[1], and becomes ARGV[2]. The first part allocates the full size, ARGV[5], because Redis
	// reserves up to twice the memory for a string that grows. The last part renames the key to KEYS[2]. ARGV[6] and
	// ARGV[7] are the TTLs of the two keys.
	uploadScript = driver.NewScript(`
if redis.call('GETRANGE', KEYS[1], '0', '63') ~= ARGV[1] then return redis.error_reply('ERR part of the upload was lost') end
if ARGV[1] == '' then redis.call('SETRANGE', KEYS[1], ARGV[5] - 1, ' ') end
redis.call('SETRANGE', KEYS[1], '0', ARGV[2])
redis.call('SETRANGE', KEYS[1], ARGV[3], ARGV[4])
if ARGV[3] + #ARGV[4] < tonumber(ARGV[5]) then return redis.call('EXPIRE', KEYS[1], ARGV[6]) end
redis.call('RENAME', KEYS[1], KEYS[2])
return redis.call('EXPIRE', KEYS[2], ARGV[7])`)
)

// DeniedBlockCommands returns the commands that Bloom filters need and the user's ACL forbids. It changes nothing.
func (s *Store) DeniedBlockCommands(ctx context.Context) ([]string, error) {
	return s.client.Eval(ctx, `
local denied, k = {}, KEYS[1]
for _, c in ipairs({{'strlen', k}, {'getrange', k, '0', '0'}, {'setrange', k, '0', ''}, {'rename', k, k}, {'expire', k, '1'}}) do
  if not redis.acl_check_cmd(unpack(c)) then table.insert(denied, c[1]) end
end
return denied`, []string{s.blocksKey("any")}).StringSlice()
}

func (s *Store) blocksKey(name string) string {
	return s.cfg.Prefix + "f:{" + name + "}" + s.gate.term()
}

// keyScript is one run of a script that takes one key and returns a string.
type keyScript struct {
	key    string
	args   []any
	result string
	err    error
}

// ReadBlocks implements [store.BlockCache].
func (s *Store) ReadBlocks(ctx context.Context, reads []store.BlockRead) {
	left := s.readRanges(ctx, reads)
	runs := make([]keyScript, len(left))
	for i, r := range left {
		args := append(make([]any, 0, 1+len(r.At)), int(blocksTTL.Seconds()))
		for _, at := range r.At {
			args = append(args, at)
		}
		runs[i] = keyScript{key: s.blocksKey(r.Name), args: args}
	}
	s.runOnKeys(ctx, readBlocksScript, runs)
	for i, r := range left {
		r.Err = runs[i].err
		if r.Err == nil {
			setBlocks(r, runs[i].result)
		}
	}
}

// setBlocks stores a header and the blocks that follow it, and reports whether all are there.
func setBlocks(r *store.BlockRead, text string) bool {
	if len(text) != (1+len(r.At))*store.BlockSize {
		return false
	}
	copy(r.Header[:], text)
	r.Blocks = make([]store.FilterBlock, len(r.At))
	for n := range r.Blocks {
		copy(r.Blocks[n][:], text[(1+n)*store.BlockSize:])
	}
	return true
}

// readRanges does the small reads of filters of known length without a script, and returns the others. It reads each header
// before and after the blocks. Every write changes the header, so equal ones show that the read was atomic.
func (s *Store) readRanges(ctx context.Context, reads []store.BlockRead) (left []*store.BlockRead) {
	var plain []*store.BlockRead
	var keys []string
	var cmds []driver.Cmder
	for i := range reads {
		r := &reads[i]
		if r.Length == 0 || len(r.At) == 0 || len(cmds)+len(r.At) > tripBlocks {
			left = append(left, r)
			continue
		}
		key := s.blocksKey(r.Name)
		get := func(block int64) {
			keys = append(keys, key)
			cmds = append(cmds, driver.NewStringCmd(ctx, "getrange", key, block*store.BlockSize, (block+1)*store.BlockSize-1))
		}
		get(0)
		for _, at := range r.At {
			get(1 + int64(at%r.Length))
		}
		get(0)
		plain = append(plain, r)
	}

	s.Send(ctx, keys, cmds)

	for _, r := range plain {
		var text []byte
		var err error
		for _, c := range cmds[:2+len(r.At)] {
			text = append(text, c.(*driver.StringCmd).Val()...) //nolint:forcetypeassert // as made above
			err = cmp.Or(err, c.Err())
		}
		cmds = cmds[2+len(r.At):]

		// The second copy of the header begins at end.
		switch end := len(text) - store.BlockSize; {
		case err != nil:
			r.Err = readErr(r.Name, err)
		case end <= 0 || !bytes.HasPrefix(text, text[end:]) || !setBlocks(r, string(text[:end])):
			left = append(left, r)
		}
	}
	return left
}

// WriteBlocks implements [store.BlockCache].
func (s *Store) WriteBlocks(ctx context.Context, writes []store.BlockWrite) {
	runs := make([]keyScript, len(writes))
	for i, w := range writes {
		args := append(make([]any, 0, 3+2*len(w.Blocks)), w.Old[:])
		for at, b := range w.Blocks {
			args = append(args, (1+int64(at))*store.BlockSize, b[:])
		}
		runs[i] = keyScript{key: s.blocksKey(w.Name), args: append(args, 0, w.Header[:])}
	}
	s.runOnKeys(ctx, writeBlocksScript, runs)
}

// runOnKeys runs script once for each element of runs, in round trips of limited size.
func (s *Store) runOnKeys(ctx context.Context, script *driver.Script, runs []keyScript) {
	from, size := 0, 0
	for i := range runs {
		size += len(runs[i].args)
		if size >= tripBlocks || i == len(runs)-1 {
			s.scriptTrip(ctx, script, runs[from:i+1])
			from, size = i+1, 0
		}
	}
}

func (s *Store) scriptTrip(ctx context.Context, script *driver.Script, runs []keyScript) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	b := batch[*driver.StringCmd]{fresh: func() **driver.StringCmd { return new(*driver.StringCmd) }}
	b.splitNamed(ctx, s, len(runs), func(b []byte, i int) []byte { return append(b, runs[i].key...) },
		func(c **driver.StringCmd, i int, key string) {
			*c = driver.NewStringCmd(ctx, slices.Concat([]any{"evalsha", script.Hash(), 1, key}, runs[i].args)...)
		},
		func(i int, err error) { runs[i].err = readErr("cluster", err) })
	b.run(func(g *group[*driver.StringCmd]) {
		for _, c := range g.cells {
			g.cmds = append(g.cmds, *c)
		}
		g.execScripts(ctx, script)
		var errs errorCache
		for n, i := range g.at {
			runs[i].result, runs[i].err = (*g.cells[n]).Result()
			if runs[i].err != nil {
				runs[i].err = s.readFailed(ctx, g.node, runs[i].err, &errs)
			}
		}
	})
}

// PutBlocks implements [store.BlockCache]. It uploads the filter in parts, so that Redis is never blocked for long.
func (s *Store) PutBlocks(ctx context.Context, name string, header store.FilterBlock, blocks []store.FilterBlock) error {
	if err := s.gate.refusal(); err != nil {
		return writeErr("put", "cluster", err)
	}
	keys := []string{s.blocksKey(name) + rand.Text(), s.blocksKey(name)}
	var part, was []byte
	sent, size := store.BlockSize, (1+len(blocks))*store.BlockSize
	for some := range slices.Chunk(blocks, uploadBlocks) {
		for i := range some {
			part = append(part, some[i][:]...)
		}
		now := header[:]
		if sent+len(part) < size { // until the last part, the header records the progress
			now = fmt.Appendf(nil, "%*d", store.BlockSize, sent)
		}
		err := uploadScript.Run(ctx, s.client, keys, was, now, sent, part, size, int(uploadTTL.Seconds()), int(blocksTTL.Seconds())).Err()
		if err != nil {
			return writeErr("put", "cluster", errors.Join(err, s.client.Unlink(ctx, keys[0]).Err()))
		}
		part, sent, was = part[:0], sent+len(part), now
	}
	return nil
}
