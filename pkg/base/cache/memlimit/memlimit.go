// Package memlimit finds the memory limit of a process's container, systemd unit or machine, from local files.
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

// Budget returns the bytes that Go may use: the lower of GOMEMLIMIT and four fifths of the available memory, or [None].
func Budget() int64 {
	budget := debug.SetMemoryLimit(-1) // only reads it
	if limit := available(os.DirFS("/")); limit != None {
		return min(budget, limit/5*4)
	}
	return budget
}

// available returns the lower of the cgroup's limit and the machine's memory.
func available(root fs.FS) int64 {
	limit := OfCgroup(root)
	if kib := field(root, "proc/meminfo", "MemTotal:"); kib != None {
		return min(limit, kib<<10)
	}
	return limit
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
			// This covers the parents that a container cannot see.
			limit = min(limit, field(root, "sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit"))
		}
	}
	return limit
}

// lowest reads a file in a group and its parents. Some may be missing, because a container mounts its group as the top.
func lowest(root fs.FS, mount, group, file string) int64 {
	group = path.Join("/", group)
	text, _ := fs.ReadFile(root, path.Join(mount, group, file))
	limit := parseLimit(string(text))
	if group == "/" {
		return limit
	}
	return min(limit, lowest(root, mount, path.Dir(group), file))
}

// field reads the number that follows a name in a file, or returns None.
func field(root fs.FS, file, name string) int64 {
	text, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) > 1 && words[0] == name {
			return parseLimit(words[1])
		}
	}
	return None
}

func parseLimit(text string) int64 {
	const unlimited = 1 << 62 // version 1 has no word for it
	limit, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || limit <= 0 || limit >= unlimited {
		return None
	}
	return limit
}
