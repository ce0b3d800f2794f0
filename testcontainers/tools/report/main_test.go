package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const run = `{"Action":"build-output","Output":"b.go:1: undefined: x\n"}
{"Action":"run","Package":"likectl/a","Test":"TestGood","Time":"2026-01-01T00:00:20Z"}
{"Action":"output","Package":"likectl/a","Test":"TestGood","Output":"noise\n"}
{"Action":"pass","Package":"likectl/a","Test":"TestGood","Elapsed":1}
{"Action":"output","Package":"likectl/a","Test":"TestLong","Output":"    a_test.go:9: nightly only\n"}
{"Action":"skip","Package":"likectl/a","Test":"TestLong"}
{"Action":"output","Package":"likectl/a","Test":"TestBad","Output":"want 2\n"}
{"Action":"fail","Package":"likectl/a","Test":"TestBad","Elapsed":2}
{"Action":"output","Package":"likectl/a","Test":"TestHangs","Output":"waiting\n"}
{"Action":"output","Package":"likectl/a","Test":"TestHangs/other","Output":"panic: test timed out\n"}
{"Action":"pass","Package":"likectl/a","Test":"TestHangs/other"}
{"Action":"fail","Package":"likectl/a","Elapsed":29,"Time":"2026-01-01T00:00:29Z"}
`

func TestOnlyWhatFailsIsPrinted(t *testing.T) {
	var b strings.Builder
	require.NoError(t, follow(&b, strings.NewReader(run)))
	require.Equal(t, "b.go:1: undefined: x\nwant 2\npanic: test timed out\nwaiting\n", b.String())
}

func TestSummary(t *testing.T) {
	file := filepath.Join(t.TempDir(), "run.json")
	require.NoError(t, os.WriteFile(file, []byte(run), 0o600))
	var b strings.Builder
	require.NoError(t, summarise(&b, []string{file}))
	require.Contains(t, b.String(), "skipped (nightly only):\n  a TestLong\n")
	require.Contains(t, b.String(), "slowest of 2 tests:\n    2.0 s  a TestBad\n    1.0 s  a TestGood\n")
	require.Contains(t, b.String(), "FAILED:\n    9.0 s  a\n    2.0 s  a TestBad\n")
	require.Contains(t, b.String(), "--- a TestBad\nwant 2\n\n--- a\npanic: test timed out\n")
}
