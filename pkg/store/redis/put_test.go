package redis_test

import (
	"fmt"
	"strings"
	"testing"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

func TestOneScriptWritesManyEntries(t *testing.T) {
	addr := containers.StartRedis(t).Addr()
	s, server, keys := settled(t, config(addr)), direct(t, addr), counters(100)
	s.fill(value(1, 7), keys[1:]...)
	require.NoError(t, server.ScriptFlush(t.Context()).Err())
	s.put(store.LeaseID{}, value(500, 9), keys[50:52]...) // a lost script is no reason to send keys one by one

	values, errs := make([]store.CacheValue, len(keys)), make([]error, len(keys))
	for i := range values {
		values[i] = value(int64(2+i), int64(i))
	}
	require.Equal(t, 2, runs(t, server, "evalsha", func() { s.Put(t.Context(), store.LeaseID{}, keys, values, errs) }))
	require.Equal(t, make([]error, len(keys)), errs)
	s.misses(keys[0])
	values[50], values[51] = value(500, 9), value(500, 9)
	for i := 1; i < len(keys); i++ {
		s.holds(values[i], keys[i])
	}
}

func TestAServerThatRefusesSeveralKeysGetsThemOneByOne(t *testing.T) {
	t.Parallel()
	s, keys := settled(t, config(containers.StartRedisCluster(t).Addrs()...)), counters(100)
	s.AssumeStandalone()
	s.fill(value(1, 7), keys...)
	s.holds(value(1, 7), keys...)
}

// runs returns how often a server has run a command during f.
func runs(t *testing.T, server *driver.Client, command string, f func()) (n int) {
	t.Helper()
	require.NoError(t, server.ConfigResetStat(t.Context()).Err())
	f()
	_, calls, _ := strings.Cut(server.Info(t.Context(), "commandstats").Val(), "cmdstat_"+command+":calls=")
	_, err := fmt.Sscanf(calls, "%d", &n)
	require.NoError(t, err)
	return n
}

func TestAnOfferRunsNoScriptForEntriesThatAreMissing(t *testing.T) {
	addr := containers.StartRedis(t).Addr()
	c := config(addr)
	s, server, keys := settled(t, c), direct(t, addr), counters(100)
	s.fill(value(1, 7), keys[0])
	reader := newMark()
	s.mark(reader, keys[1])
	require.NoError(t, server.Set(t.Context(), s.Key(keys[2]), "no hash", 0).Err())

	require.Equal(t, len(keys)+3, runs(t, server, "hgetall", func() { s.put(store.LeaseID{}, value(2, 8), keys...) }), "the script sees three entries")
	s.holds(value(2, 8), keys[0])
	s.put(reader, value(1, 7), keys[1])
	s.misses(keys[1:]...)
	require.Zero(t, server.Exists(t.Context(), s.Key(keys[2])).Val())
}

func TestScriptsAreSentOnce(t *testing.T) {
	addr := containers.StartRedis(t).Addr()
	s, server, errs := settled(t, config(addr)), direct(t, addr), make([]error, 1)
	require.Equal(t, 2, runs(t, server, "script|load", func() {
		for range 3 {
			s.NoteInSets(t.Context(), []likes.UserID{1}, []string{"note"}, errs)
			require.NoError(t, errs[0])
			s.Recents().Note(t.Context(), []store.CacheKey{edge(1, 1)}, []store.CacheValue{value(1, 1)}, errs)
			require.NoError(t, errs[0])
		}
	}))
	require.NotContains(t, server.Info(t.Context(), "commandstats").Val(), "cmdstat_eval:")
}
