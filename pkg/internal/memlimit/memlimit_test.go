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
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		require.Equal(t, c.want, OfCgroup(root), name)
	}
}
