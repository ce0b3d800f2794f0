package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"likectl/benchmarks/harness/runner"
)

// warmJava puts Kafka and Cassandra under load before their first measurement, so that the JVM compiles their hot
// code. It writes to a separate topic and keyspace, so that it adds no data to the systems that are measured.
func (l *lab) warmJava(ctx context.Context, tier int) error {
	if tier = min(tier, 4); tier < 3 || tier <= l.warmTier || l.javaWarmup <= 0 {
		return nil
	}
	l.warmTier = tier
	s := l.system(fmt.Sprint("warm", tier), tier)
	err := s.Enter(ctx)
	s.prioritizeCompilers(-15)
	defer s.prioritizeCompilers(0)
	for began := time.Now(); err == nil && time.Since(began).Seconds() < l.javaWarmup.Seconds()*min(l.scale, 1); {
		load, _ := s.writes(runner.Spread, 2*time.Second)
		load.Connections = 16 // fewer connections give smaller batches, and so more calls to trigger the JIT
		if _, err = s.write(ctx, load); err == nil {
			_, err = s.bounded(ctx, batch, time.Second)
		}
		for item := 1; item <= 50 && tier == 4 && err == nil; item++ {
			_, err = send(ctx, http.MethodGet, fmt.Sprintf("http://%s/v1/likers?item_type=post&limit=5&item_id=%d", s.api.Addr, item), s.Token, "")
		}
	}
	s.unchecked = false
	return errors.Join(err, s.end(ctx))
}

// prioritizeCompilers sets the nice value of Java's JIT compiler threads. At normal priority they compete with a
// hundred busy threads and get a tenth of a core, so they would still be compiling during the measurements.
func (s *system) prioritizeCompilers(nice int) {
	for _, server := range []string{broker, edgeStore} {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", s.pids[server])) // the pattern is valid
		for _, thread := range threads {
			name, _ := os.ReadFile(thread + "/comm") // a thread may have ended
			if id, err := strconv.Atoi(filepath.Base(thread)); err == nil && strings.HasPrefix(string(name), "C2 Compiler") {
				if err := syscall.Setpriority(syscall.PRIO_PROCESS, id, nice); err != nil {
					fmt.Fprintf(os.Stderr, "%s may still be compiling during the measurements; run as root to avoid that: %v\n", server, err)
				}
			}
		}
	}
}
