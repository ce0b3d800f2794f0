// Package memlimit finds the memory limit of a process's container or systemd unit.
package memlimit

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// None is the result if there is no limit.
const None = math.MaxInt64

// Budget returns the bytes that Go may use: the lower of GOMEMLIMIT and four fifths of the cgroup's limit, or [None].
func Budget() int64 {
	budget := debug.SetMemoryLimit(-1) // only reads it
	if container := OfCgroup(os.DirFS("/")); container != None {
		return min(budget, container/5*4)
	}
	return budget
}

// OfCgroup returns the lowest limit of this process's cgroup and its parents, in bytes. root is the root file system.
func OfCgroup(root fs.FS) int64 {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // only Linux has it
	limit := int64(None)
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		if controllers == "" { // version 2
			limit = min(limit, lowest(root, "sys/fs/cgroup", group, "memory.max"), lowest(root, "sys/fs/cgroup", group, "memory.high"))
		} else if slices.Contains(strings.Split(controllers, ","), "memory") {
			limit = min(limit, lowest(root, "sys/fs/cgroup/memory", group, "memory.limit_in_bytes"))
		}
	}
	return limit
}

// lowest reads a file in a group and its parents. Some may be missing, because a container mounts its group as the top.
func lowest(root fs.FS, mount, group, file string) int64 {
	const unlimited = 1 << 62 // version 1 has no word for it
	group = path.Join("/", group)
	text, _ := fs.ReadFile(root, path.Join(mount, group, file))
	limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil || limit <= 0 || limit >= unlimited {
		limit = None
	}
	if group == "/" {
		return limit
	}
	return min(limit, lowest(root, mount, path.Dir(group), file))
}
