//go:build killpoints

package trigger

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"likectl/pkg/base/killpoint"
)

var (
	name, after = parse(os.Getenv("LIKECTL_TEST_KILL"))
	passed      atomic.Int64
)

func init() { killpoint.Reached = reached }

func parse(text string) (name string, after int64) {
	at := strings.LastIndexByte(text, ':') // the name may contain colons too
	name, count := text[:max(at, 0)], text[at+1:]
	after, err := strconv.ParseInt(count, 10, 64)
	if text != "" && (err != nil || after < 1) {
		panic("LIKECTL_TEST_KILL=" + text + ": want NAME:N")
	}
	return name, after
}

// reached kills the process if the point is selected.
func reached(place string) {
	if place == name && passed.Add(1) == after {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {} // block until the signal arrives
	}
}
