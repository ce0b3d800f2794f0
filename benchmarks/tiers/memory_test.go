package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/load"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// inContainer returns a program like the lab's whose `serve` runs in a container with limited memory and no swap.
func inContainer(t *testing.T, l *lab, memory string) string {
	name, program := fmt.Sprint("likectl-memory-", os.Getpid()), filepath.Join(t.TempDir(), "likectl")
	script := fmt.Sprintf(`#!/bin/sh
[ "$1" = serve ] || exec %[1]q "$@"
image=$(docker images -q likectl/redis:7)
exec docker run --rm --pull never --name %[2]s --memory %[3]s --memory-swap %[3]s --network host --user "$(id -u)" \
  -v %[1]q:/likectl:ro -v %[4]q:%[4]q --entrypoint /likectl "${image:-redis:7}" "$@"
`, l.Likectl, name, memory, l.Dir) // any image with a C library will do
	require.NoError(t, os.WriteFile(program, []byte(script), 0o700))
	t.Cleanup(func() { _ = exec.Command("docker", "rm", "-fv", name).Run() })
	return program
}

func TestTier2ServesAMillionItemsIn256MiB(t *testing.T) {
	longtest.Only(t, "memory")
	const rate, minutes = 300, 10
	ctx, o := t.Context(), testOptions("")
	o.binary = tiertest.Build(t)
	l := newLab(o)
	defer func() { require.NoError(t, l.Close()) }()
	require.NoError(t, l.open(ctx))
	s := l.site(2, l.dataset(large))
	s.program = inContainer(t, l, "256m")
	require.NoError(t, s.Enter(ctx))
	visitors, err := l.crowd(&s.audience)
	require.NoError(t, err)

	var total runner.Sample
	var heap [1 + minutes]float64
	for minute := 1; minute <= minutes; minute++ {
		run, err := load.Run(ctx, visitors.at(s.address, rate, time.Minute))
		require.NoError(t, err)
		addShortfalls(&total, run)
		heap[minute], err = s.liveHeap(ctx)
		require.NoError(t, err, s.api.Tail())
		m, err := s.api.metrics(ctx)
		require.NoError(t, err)
		t.Logf("minute %d: live heap %.0f MB, resident %.0f MB, %v", minute, heap[minute], m.sum("process_resident_memory_bytes")/1e6, total.Extra)
	}
	require.NoError(t, s.Leave(ctx), "the recount")
	require.Zero(t, total.Extra[failedRequests]+total.Extra[partialFeeds])
	require.Less(t, heap[minutes], 1.1*heap[minutes-3], "the heap levels off")
}

func TestSQLiteServesAMillionItemsIn256MiB(t *testing.T) {
	longtest.Only(t, "memory")
	ctx, o := t.Context(), testOptions("")
	o.binary = tiertest.Build(t)
	l := newLab(o)
	defer func() { require.NoError(t, l.Close()) }()
	require.NoError(t, l.open(ctx))
	s := l.embeddedSite(l.dataset(large))
	s.program = inContainer(t, l, "256m")
	require.NoError(t, s.Enter(ctx))

	got, err := s.day(mixed)(ctx, 40*time.Second)
	require.NoError(t, err, s.api.Tail())
	heap, err := s.liveHeap(ctx)
	require.NoError(t, err, s.api.Tail())
	m, err := s.api.metrics(ctx)
	require.NoError(t, err)
	t.Logf("%d requests, %.0f a second: live heap %.0f MB, resident %.0f MB", got.Done, got.Rate, heap, m.sum("process_resident_memory_bytes")/1e6)
	require.NoError(t, s.Leave(ctx), "the recount")
}
