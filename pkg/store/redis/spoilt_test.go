package redis_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/redis"
)

// TestSpoiltKeys: whatever somebody else writes into a cell is a miss, never 0 and
// never an error, and the cell can be filled again at once.
func TestSpoiltKeys(t *testing.T) {
	Case(t, 51)
	both(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		good := redis.AppendValue("0123456789ab", value(1, 1))
		texts := map[string]string{
			"empty": "", "number": "42", "word": "many", "zero": "0", "short": good[:len(good)-1], "long": good + strings.Repeat("0", 20),
			"upper": strings.ToUpper(good), "signed": "-" + good, "binary": "\x00\xff" + good, "negative": good[:12] + "ffffffffffffffff" + good[28:],
		}
		for _, k := range []store.CacheKey{shardOf(1), edge(1, 2)} {
			key := s.Key(k)
			s.fill(value(1, 1), k)
			right, err := s.Client().HGet(t.Context(), key, "v").Result()
			require.NoError(t, err)
			texts["labelled"], texts["cut"] = right[:12]+strings.Repeat("z", 40), right[:44]
			for name, text := range texts {
				require.NoError(t, s.Client().HSet(t.Context(), key, "v", text).Err())
				s.misses(k)
				s.fill(value(3, 1), k)
				s.holds(value(3, 1), k)
				// Spoilt while an operation is on its way, which does not read.
				id := newMark()
				s.mark(id, k)
				require.NoError(t, s.Client().HSet(t.Context(), key, "v", text).Err())
				s.put(id, value(4, 1), k)
				require.True(t, s.one(k).Present, name)
			}
		}
		for _, k := range []store.CacheKey{counter(1), shardOf(1), edge(1, 2)} {
			key := s.Key(k)
			for _, command := range [][]any{{"set", key, "42"}, {"set", key, ""}, {"rpush", key, "v", "1"}, {"zadd", key, 1, "v"}} {
				spoil := func() {
					require.NoError(t, s.Client().Del(t.Context(), key).Err())
					require.NoError(t, s.Client().Do(t.Context(), command...).Err())
				}
				spoil()
				s.misses(k)
				s.fill(value(3, 1), k)
				s.holds(value(3, 1), k)
				spoil()
				out := make([]error, 1)
				s.TakeLeases(t.Context(), newMark(), []store.CacheKey{k}, out)
				require.Error(t, out[0])
				s.fill(value(3, 1), k)
				s.holds(value(3, 1), k)
				spoil()
				s.put(newMark(), value(3, 1), k)
				s.misses(k)
			}
			require.NoError(t, s.Client().Del(t.Context(), key).Err())
		}
	})
}

func TestValueText(t *testing.T) {
	const label = "0123456789ab"
	for _, v := range []store.CacheValue{{}, value(1, 0), {Epoch: 1<<63 - 1, Version: 1<<63 - 1, N: 1<<63 - 1}, {N: -1}, {Epoch: 3<<32 | 7, Version: 12, N: 34}} {
		text := redis.AppendValue(label, v)
		require.LessOrEqual(t, len(text), 64, "or Redis keeps the cell as a hash table")
		l, got, ok := redis.ParseValue(text)
		require.True(t, ok)
		require.Equal(t, label, l)
		require.Equal(t, v, got)
	}
	text := redis.AppendValue(label, value(1, 1))
	for _, at := range []int{len(label), len(label) + 16} {
		_, _, ok := redis.ParseValue(text[:at] + "f" + text[at+1:])
		require.False(t, ok, "epochs and versions are not negative")
	}
}

func FuzzParseValue(f *testing.F) {
	f.Add("")
	f.Add(redis.AppendValue("0123456789ab", value(7, 12)))
	f.Fuzz(func(t *testing.T, text string) {
		label, v, ok := redis.ParseValue(text)
		if !ok {
			return
		}
		again := redis.AppendValue(label, v)
		l, same, ok := redis.ParseValue(again)
		require.True(t, ok)
		require.Equal(t, label, l)
		require.Equal(t, v, same)
	})
}
