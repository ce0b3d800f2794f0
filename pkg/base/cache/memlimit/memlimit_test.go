package memlimit

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestOfCgroup(t *testing.T) {
	for name, c := range map[string]struct {
		groups string
		files  map[string]string
		want   int64
	}{
		"no cgroups":             {"", nil, None},
		"a container":            {"0::/\n", map[string]string{"memory.max": "256", "memory.high": "max"}, 256},
		"a unit in a slice":      {"0::/a/b\n", map[string]string{"a/memory.high": "100", "a/b/memory.max": "200"}, 100},
		"version 1, a container": {"4:memory:/docker/1\n0::/\n", map[string]string{"memory/memory.limit_in_bytes": "256"}, 256},
		"version 1, no limit":    {"4:memory:/\n", map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712"}, None},
		"version 1, a task":      {"4:memory:/ecs/1\n", map[string]string{"memory/memory.stat": "rss 9\nhierarchical_memory_limit 512"}, 512},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		require.Equal(t, c.want, OfCgroup(root), name)
	}
}

func TestTheMachineIsALimitToo(t *testing.T) {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}}
	require.EqualValues(t, None, available(root))
	root["proc/meminfo"] = &fstest.MapFile{Data: []byte("MemTotal:         262144 kB\nMemFree:  1024 kB\n")}
	require.EqualValues(t, 256<<20, available(root))
	root["sys/fs/cgroup/memory.max"] = &fstest.MapFile{Data: []byte("4096\n")}
	require.EqualValues(t, 4096, available(root))
}
