// Command features measures how much server CPU time three features cost: text ids, the index of latest likers, and
// live counts. It runs tier 1 on SQLite, and needs Linux.
//
//	go run ./benchmarks/features -likectl bin/likectl
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/harness/process"
	"likectl/pkg/base/retry"
)

const clients, users, items = 64, 2000, 1000

var (
	binary   = flag.String("likectl", "bin/likectl", "the binary")
	count    = flag.Int("likes", 40_000, "likes in each run; 0 skips them")
	watchers = flag.Int("watchers", 5000, "streams on one item; 0 skips them")
	window   = flag.Duration("window", 10*time.Second, "how long the item is liked")

	client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
)

func main() {
	flag.Parse()
	process.Main("features", func(ctx context.Context) error {
		if *count > 0 {
			if err := measureLikes(ctx); err != nil {
				return err
			}
		}
		if *watchers == 0 {
			return nil
		}
		return withServer(ctx, nil, func(s *server) error { return s.measureWatchers(ctx) })
	})
}

type server struct {
	*process.Process
	token string
}

// withServer starts a server on a new data folder, passes it to the callback, and then stops it.
func withServer(ctx context.Context, env []string, use func(*server) error) error {
	dir, err := os.MkdirTemp("", "likectl-features")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	p, err := process.Start(ctx, dir, append(env, "LIKECTL_LIMITS_ENABLED=false"), *binary, func(addr string) []string {
		return []string{"serve", "--data", dir + "/data", "--listen", addr, "--admin-listen", "127.0.0.1:0"}
	})
	if err != nil {
		return err
	}
	defer func() { _ = p.Stop() }()
	token, err := exec.CommandContext(ctx, *binary, "token", "--user", "1", "--scope", "service", "--data", dir+"/data").Output() //nolint:gosec // runs the likectl binary under test
	if err != nil {
		return err
	}
	return use(&server{p, strings.TrimSpace(string(token))})
}

// usage returns the server's CPU time so far, and its resident memory in bytes.
func (s *server) usage() (cpu time.Duration, resident int) {
	p, err := procfs.NewProc(s.PID())
	if err != nil {
		return 0, 0
	}
	stat, _ := p.Stat() // zero if the process has just exited
	return time.Duration(stat.CPUTime() * float64(time.Second)), stat.ResidentMemory()
}

func (s *server) send(ctx context.Context, method, path, body string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+s.Addr+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+s.token)
	response, err := client.Do(r)
	if err == nil && response.StatusCode != http.StatusOK {
		_ = response.Body.Close()
		return nil, fmt.Errorf("%s: %s", path, response.Status)
	}
	return response, err
}

// like sends n likes and returns the server's average CPU time per like.
func (s *server) like(ctx context.Context, n int, edge func(i int) (user, item string)) (time.Duration, error) {
	before, _ := s.usage()
	var next atomic.Int64
	all, ctx := errgroup.WithContext(ctx)
	for range clients {
		all.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				user, item := edge(i)
				response, err := s.send(ctx, http.MethodPost, "/v1/like", fmt.Sprintf(`{"user_id":%q,"item_id":%q,"item_type":"post"}`, user, item))
				if err != nil {
					return err
				}
				_, _ = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
			}
			return nil
		})
	}
	err := all.Wait()
	after, _ := s.usage()
	return (after - before) / time.Duration(n), err
}

func measureLikes(ctx context.Context) error {
	_, _ = fmt.Fprintln(os.Stdout, "processor time of a like  known ids  a new user each")
	for _, run := range []struct {
		name, user, item string
		env              []string
	}{
		{"integer ids", "%d", "%d", nil},
		{"text ids", "0b9e5a52-6c1f-4d7e-9a35-%012d", "https://example.com/posts/%d", []string{"LIKECTL_IDS_USERS=text", "LIKECTL_IDS_ITEMS=text"}},
	} {
		err := withServer(ctx, run.env, func(s *server) (err error) {
			var costs [3]time.Duration
			for phase, edge := range []func(i int) (user, item int){
				func(i int) (int, int) { return i, i % items }, // warm-up: the server sees every id once
				func(i int) (int, int) { return i * 7 % users, (i*7 + 1 + i/users*13) % items },
				func(i int) (int, int) { return users + i, i * 7 % items },
			} {
				costs[phase], err = s.like(ctx, []int{users, *count, *count}[phase], func(i int) (string, string) {
					user, item := edge(i)
					return fmt.Sprintf(run.user, user+1), fmt.Sprintf(run.item, item+1)
				})
				if err != nil {
					return err
				}
			}
			_, _ = fmt.Fprintf(os.Stdout, "%-24s  %6d µs  %12d µs\n", run.name, costs[1].Microseconds(), costs[2].Microseconds())
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *server) measureWatchers(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var messages, liked atomic.Int64

	// hot sends 20 likes a second for one item. It returns the server's CPU usage, in percent of a core.
	hot := func() (percent float64, err error) {
		before, _ := s.usage()
		began := time.Now()
		for err == nil && time.Since(began) < *window {
			if _, err = s.like(ctx, 1, func(int) (string, string) { return fmt.Sprint(liked.Add(1)), "1" }); err == nil {
				err = retry.Sleep(ctx, 50*time.Millisecond)
			}
		}
		after, _ := s.usage()
		return 100 * float64(after-before) / float64(time.Since(began)), err
	}

	alone, err := hot()
	if err != nil {
		return err
	}
	_, empty := s.usage()

	for range *watchers {
		response, err := s.send(ctx, http.MethodGet, "/v1/stream?item_type=post&item_ids=1", "") //nolint:bodyclose // the goroutine below closes the body
		if err != nil {
			return err
		}
		go func() {
			defer func() { _ = response.Body.Close() }()
			for lines := bufio.NewScanner(response.Body); lines.Scan(); {
				if lines.Text() != "" {
					messages.Add(1)
				}
			}
		}()
	}

	messages.Store(0)
	began := time.Now()
	watched, err := hot()
	_, resident := s.usage()
	rate := float64(messages.Load()) / time.Since(began).Seconds()

	_, _ = fmt.Fprintf(os.Stdout, "no watchers: %.1f %% of a core, %d MB\n", alone, empty>>20)
	_, _ = fmt.Fprintf(os.Stdout, "%d watchers: %.1f %% of a core, %d MB, %.0f messages a second, %.2f for each\n", *watchers, watched, resident>>20, rate, rate/float64(*watchers))
	return err
}
