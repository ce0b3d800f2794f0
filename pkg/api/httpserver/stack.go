package httpserver

import (
	"fmt"
	"runtime"
	"strings"
)

// Stack returns the call stack without the arguments that debug.Stack prints,
// since they may contain ids.
func Stack() string {
	const deepest = 64
	var pcs [deepest]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	var b strings.Builder
	for {
		f, more := frames.Next()
		fmt.Fprintf(&b, "%s %s:%d\n", f.Function, f.File, f.Line)
		if !more {
			return b.String()
		}
	}
}
