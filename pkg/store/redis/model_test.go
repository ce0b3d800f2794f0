package redis_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// modelCell models a cache entry as the interface specifies it.
type modelCell struct {
	present bool
	value   store.CacheValue
	marks   map[store.LeaseID]bool
	// spoilt means that the entry is malformed. A read deletes it.
	spoilt bool
}

type model map[store.CacheKey]*modelCell

func (m model) at(k store.CacheKey) *modelCell {
	if m[k] == nil {
		m[k] = &modelCell{marks: map[store.LeaseID]bool{}}
	}
	return m[k]
}

func (m model) get(k store.CacheKey) store.CacheEntry {
	c := m.at(k)
	if c.spoilt {
		marked := len(c.marks) > 0 && k.User != 0
		delete(m, k)
		return store.CacheEntry{Leased: marked}
	}
	return store.CacheEntry{CacheValue: c.value, Present: c.present, Leased: len(c.marks) > 0 && k.User != 0}
}

func (m model) put(id store.LeaseID, k store.CacheKey, v store.CacheValue) {
	c := m.at(k)
	mine := c.marks[id]
	delete(c.marks, id)
	switch {
	case c.present && !c.value.YieldsTo(v, k.User != 0):
	case c.present, mine:
		c.present, c.value = true, v
	default:
		clear(c.marks)
	}
	c.spoilt = false
}

// TestModel runs random calls of two instances on one Redis beside the model,
// while its history changes, cells are lost, and texts are spoilt.
func TestModel(t *testing.T) {
	server := containers.StartRedis(t, "--enable-debug-command", "yes")
	cfg := config(server.Addr())
	instances := []cells{settled(t, cfg), settled(t, cfg)}
	raw := instances[0].Client()
	keys := []store.CacheKey{shardOf(1), shardOf(2), edge(1, 1), edge(1, 2)}
	ids := []store.LeaseID{newMark(), newMark(), newMark()}
	fired := map[string]int{}
	rapid.Check(t, func(t *rapid.T) {
		require.NoError(t, raw.FlushAll(t.Context()).Err())
		m := model{}
		s := func() cells { return rapid.SampledFrom(instances).Draw(t, "instance") }
		some := func() []store.CacheKey {
			return rapid.SliceOfNDistinct(rapid.SampledFrom(keys), 1, len(keys), rapid.ID).Draw(t, "keys")
		}
		check := func() {
			out := make([]store.CacheEntry, len(keys))
			for _, i := range instances {
				i.Get(t.Context(), keys, out)
				for n, k := range keys {
					require.NoError(t, out[n].Err)
					require.Equal(t, m.get(k), out[n], "%v", k)
				}
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"mark": func(t *rapid.T) {
				id, keys := rapid.SampledFrom(ids).Draw(t, "id"), some()
				out := make([]error, len(keys))
				s().TakeLeases(t.Context(), id, keys, out)
				for n, k := range keys {
					require.NoError(t, out[n])
					m.at(k).marks[id] = true
				}
			},
			"put": func(t *rapid.T) {
				id, keys := rapid.SampledFrom(append(ids, store.LeaseID{})).Draw(t, "id"), some()
				values, out := make([]store.CacheValue, len(keys)), make([]error, len(keys))
				for n := range values {
					values[n] = store.CacheValue{
						Epoch: likes.Epoch(rapid.IntRange(0, 1).Draw(t, "epoch")), Version: int64(rapid.IntRange(14, 17).Draw(t, "version")),
						N: int64(rapid.IntRange(-1, 1000).Draw(t, "n")),
					}
				}
				s().Put(t.Context(), id, keys, values, out)
				for n, k := range keys {
					require.NoError(t, out[n])
					m.put(id, k, values[n])
				}
			},
			"evict": func(t *rapid.T) {
				k := rapid.SampledFrom(keys).Draw(t, "key")
				require.NoError(t, raw.Del(t.Context(), instances[0].Key(k)).Err())
				delete(m, k)
			},
			"spoil": func(t *rapid.T) {
				k := rapid.SampledFrom(keys).Draw(t, "key")
				require.NoError(t, raw.HSet(t.Context(), instances[0].Key(k), "v", "7").Err())
				c := m.at(k)
				c.present, c.value, c.spoilt = false, store.CacheValue{}, true
			},
			"history": func(t *rapid.T) {
				require.NoError(t, raw.Do(t.Context(), "debug", "change-repl-id").Err())
				clear(m)
				check() // both have seen it: TestOtherHistories is about when they have not
				for _, i := range instances {
					i.Settle() // or values expire after seconds, which they do not in the model
				}
			},
			"": func(*rapid.T) {
				for _, k := range slices.Collect(maps.Keys(m)) {
					if m[k].spoilt && rapid.Bool().Draw(t, "unread") {
						return // for a mark or put to meet it
					}
				}
				check()
				fired["checks"]++
			},
		})
	})
	require.Positive(t, fired["checks"])
}
