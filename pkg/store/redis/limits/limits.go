// Package limits stores rate-limit usage in Redis or Redis Cluster, so that limits hold across instances.
//
// Each user or client address has one Redis key per rate-limit bucket. The key holds the usage in all time windows, such
// as a minute and a day, and a script checks all windows atomically. The script sets value and expiry together, so a
// crash cannot leave a key without expiry.
//
// Existing libraries are not used, because they check one window at a time: a call rejected by the daily limit still uses
// up the per-minute limit. They also mishandle a limit that has been lowered.
//
// Times are those of Redis's clock. A failover may forget the latest calls. A call whose reply is lost may have been
// counted.
package limits

import (
	"context"
	"crypto/sha256"
	_ "embed" // the script
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/dchest/siphash"
	"github.com/redis/go-redis/v9"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
)

//go:embed take.lua
var takeScript string

// Config holds the settings of a Store.
type Config struct {
	// Lanes is the number of queues, each of which runs one pipeline at a time. MaxBatch limits the requests in a
	// pipeline, and MaxQueue limits the requests in a queue. Excess requests get likes.ErrOverloaded.
	Lanes, MaxBatch, MaxQueue int
	// Timeout limits one pipeline.
	Timeout time.Duration
	// Secret is the key with which users and addresses are hashed. It must have at least 16 bytes, and be the same on
	// all instances.
	Secret []byte
	// Send, if set, runs each command on the node of its key, in place of a pipeline of the client. The client is then
	// used only for commands that a node has refused.
	Send func(ctx context.Context, keys []string, cmds []redis.Cmder)
}

// Default returns the default configuration. The number of queues (Lanes) is small, so that many requests share a
// pipeline. It is greater than one, so that round trips overlap.
func Default(secret []byte) Config {
	return Config{Lanes: 2, MaxBatch: 256, MaxQueue: 8192, Timeout: ratelimit.DefaultShared().Timeout, Secret: secret}
}

// Store is a ratelimit.Store. It is safe for concurrent use.
type Store struct {
	client  redis.UniversalClient
	cfg     *Config
	script  *redis.Script
	idle    *idleKeys
	lanes   uint64
	key     [2]uint64
	batcher *batch.Batcher[op, answer]
}

var _ ratelimit.Store = (*Store)(nil)

// op is a pending request with its Redis key.
type op struct {
	ratelimit.Request

	key  string
	hash uint64
}

func (o *op) calls() int { return 1 + o.More }

type answer struct {
	usage ratelimit.Usage
	err   error
}

const minSecret = 16

// Start returns a Store that runs until Close. The caller must close the client.
func Start(client redis.UniversalClient, cfg Config) (*Store, error) {
	if len(cfg.Secret) < minSecret {
		return nil, likes.Errorf(likes.ErrInvalid, "limits in redis: a secret of %d bytes, want at least %d", len(cfg.Secret), minSecret)
	}
	// Derive a separate key, because the secret also signs tokens.
	sum := sha256.Sum256(append([]byte("likectl limits in redis\x00"), cfg.Secret...))
	s := &Store{client: client, script: redis.NewScript(takeScript), key: [2]uint64{
		binary.LittleEndian.Uint64(sum[:8]), binary.LittleEndian.Uint64(sum[8:16]),
	}, cfg: &cfg, idle: &idleKeys{client: client, began: time.Now()}}
	if cfg.Send == nil {
		cfg.Send = s.pipeline
	}
	var err error
	s.batcher, err = batch.Start(batch.Config{
		Lanes: cfg.Lanes, MaxBatch: cfg.MaxBatch, MaxQueue: cfg.MaxQueue, FlushTimeout: cfg.Timeout, Lead: true,
	}, s.flush)
	if err != nil {
		return nil, fmt.Errorf("limits in redis: %w", err)
	}
	s.lanes = uint64(cfg.Lanes) //nolint:gosec // batch.Start has checked that Lanes is positive
	return s, nil
}

// Close finishes running and queued requests, unless the context ends first.
func (s *Store) Close(ctx context.Context) error { return s.batcher.Close(ctx) }

// Take decides whether to allow the calls of a request. It fails with a Redis error, the context's error, or likes.ErrOverloaded.
func (s *Store) Take(ctx context.Context, r ratelimit.Request) (ratelimit.Usage, error) {
	key, hash := s.name(r.Bucket, r.Key)
	lane := int(hash % s.lanes) //nolint:gosec // the remainder is less than the number of lanes
	var out [1]batch.Answer[answer]
	s.batcher.Do(ctx, []op{{r, key, hash}}, []int{lane}, out[:])
	switch err := out[0].Err; {
	case errors.Is(err, likes.ErrUncertain):
		return ratelimit.Usage{}, fmt.Errorf("take a call in redis: no answer in time, it may be counted: %w", context.Cause(ctx))
	case err != nil:
		return ratelimit.Usage{}, fmt.Errorf("take a call in redis: %w", err)
	}
	return out[0].Res.usage, out[0].Res.err
}

// name returns the Redis key for a user or address, l:{hash}:bucket, and a hash of that key. The hash
// depends on the secret, so a Redis dump does not reveal users. All buckets of a user or address are in one cluster
// slot.
func (s *Store) name(bucket, key string) (string, uint64) {
	low, high := siphash.Hash128(s.key[0], s.key[1], []byte(key))
	var sum [16]byte
	binary.LittleEndian.PutUint64(sum[:8], low)
	binary.LittleEndian.PutUint64(sum[8:], high)
	b := make([]byte, 0, 64)
	b = base64.RawURLEncoding.AppendEncode(append(b, "l:{"...), sum[:])
	b = append(append(b, "}:"...), bucket...)
	return string(b), siphash.Hash(s.key[0], s.key[1], b)
}
