package tier1_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// The attack: many concurrent clients, each of whom sends its headers byte by byte and comes back when it is thrown
// out, which the server does after its http.read_header_timeout.
const (
	slowClients = 10_000
	slowPause   = time.Second // between two bytes
	// slowStart is the ramp-up time of the slow clients. It equals the server's timeout, so they then connect and drop
	// at an even rate.
	slowStart = 5 * time.Second
)

// slowAddress names the server in the environment of the process that attacks it.
const slowAddress = "LIKECTL_TEST_SLOWLORIS"

// TestSlowClientsProcess is the attacker, in a process of its own since both ends
// of 10,000 connections are more files than a process may have in many places. It
// is told "on" and "off" on its standard input and answers with what it did; between
// them it is asked for "open" and "again".
func TestSlowClientsProcess(t *testing.T) {
	addr := os.Getenv(slowAddress)
	if addr == "" {
		return // TestSlowClientsDoNotSlowOthers runs it
	}
	commands := bufio.NewScanner(os.Stdin)
	var a *attack
	for commands.Scan() {
		switch commands.Text() {
		case "on":
			a = attackFrom(addr)
			a.ready.Wait()
			fmt.Println("answer", a.open.Load())
		case "open":
			fmt.Println("answer", a.open.Load())
		case "again":
			fmt.Println("answer", a.again.Load())
		case "off":
			a.stop()
			a.ended.Wait()
			fmt.Println("answer", a.again.Load())
		}
	}
}

// attack is slowClients slow clients.
type attack struct {
	stop         context.CancelFunc
	ready, ended sync.WaitGroup
	open         atomic.Int64 // connections
	again        atomic.Int64 // how often one was opened again
}

func attackFrom(addr string) *attack {
	ctx, stop := context.WithCancel(context.Background())
	a := &attack{stop: stop}
	gate := make(chan struct{}, 64) // a backlog has an end
	for i := range slowClients {
		a.ready.Add(1)
		a.ended.Go(func() {
			first := sync.OnceFunc(a.ready.Done)
			select {
			case <-time.After(slowStart * time.Duration(i) / slowClients):
			case <-ctx.Done():
			}
			for ctx.Err() == nil {
				gate <- struct{}{}
				conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
				<-gate
				if err != nil {
					continue
				}
				a.open.Add(1)
				first()
				// The first byte comes at some time within the pause.
				drip(ctx, conn, slowPause*time.Duration(i%100)/100)
				a.open.Add(-1)
				a.again.Add(1)
			}
		})
	}
	return a
}

// drip sends headers byte by byte until the server closes the connection. It waits
// in reads: nothing comes, so each ends at its deadline.
func drip(ctx context.Context, conn net.Conn, delay time.Duration) {
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	const text = "POST /v1/like HTTP/1.1\r\nHost: likectl\r\nX-Padding: "
	var answer [1]byte
	for i := 0; ; i++ {
		if err := conn.SetReadDeadline(time.Now().Add(delay)); err != nil {
			return
		}
		if _, err := conn.Read(answer[:]); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		next := byte('x')
		if i < len(text) {
			next = text[i]
		}
		if _, err := conn.Write([]byte{next}); err != nil {
			return
		}
		delay = slowPause
	}
}

// slow is the process of the attacker.
type slow struct {
	t   *testing.T
	pid int
	in  io.WriteCloser
	out *bufio.Scanner
}

func startSlow(t *testing.T, addr string) *slow {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSlowClientsProcess$", "-test.v")
	cmd.Env = append(os.Environ(), slowAddress+"="+addr)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_, _ = io.Copy(io.Discard, out)
		_ = cmd.Wait() // killed, if the test has failed
	})
	return &slow{t: t, pid: cmd.Process.Pid, in: in, out: bufio.NewScanner(out)}
}

func (s *slow) tell(command string) int {
	_, err := io.WriteString(s.in, command+"\n")
	require.NoError(s.t, err)
	for s.out.Scan() {
		if n, found := strings.CutPrefix(s.out.Text(), "answer "); found {
			number, err := strconv.Atoi(n)
			require.NoError(s.t, err)
			return number
		}
	}
	require.FailNow(s.t, "the slow clients ended")
	return 0
}

// exceeds waits until the answer to a question is more than n.
func (s *slow) exceeds(question string, n int, why string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool { return s.tell(question) > n }, time.Minute, 50*time.Millisecond, why)
}

// The attack may cost the server maxCPU of a processor or, on a slow machine, maxCost
// times what it costs the attacker, who has the other end of every byte and connection.
const maxCPU, maxCost = 0.5, 1.0

// allowance covers another process's time slice on a busy machine. That lasts up to 3 ms on Linux, and can skew one
// server's P99 by chance.
const allowance = 2 * time.Millisecond

// TestSlowClientsDoNotSlowOthers: with 10,000 slow clients, other clients' P99 is at most 1.2 times that on an
// identical idle server. The client alternates between the servers, so noise affects both; the attacked server's CPU
// is checked separately. The lower quartile of the rounds is compared, since noise only adds latency, and a large
// difference triggers more rounds.
func TestSlowClientsDoNotSlowOthers(t *testing.T) {
	longtest.Only(t, "timing")
	var files syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	require.Greater(t, files.Max, uint64(slowClients+300), "raise the hard limit of open files: ulimit -Hn")
	bin := tiertest.Build(t)
	var servers [2]*tiertest.Server // the first is attacked
	var good [2]*goodClient
	for i := range servers {
		data := t.TempDir()
		tokens := authority(t, data)
		servers[i] = tiertest.StartServer(t, bin, nil, "--data", data)
		good[i] = &goodClient{t: t, client: newClient(t), url: servers[i].URL, token: tokens.mint(t, 1, auth.User)}
	}
	attacker := startSlow(t, strings.TrimPrefix(servers[0].URL, "http://"))
	before := round(good, 2*time.Second)
	t.Logf("before the attack, P99 of %v: %v and %v", kinds, before[0], before[1])
	attacker.tell("on")
	attacker.exceeds("open", slowClients*9/10, "so many are there at once")
	const rounds, sets, length = 6, 3, 2 * time.Second
	began, cpu := time.Now(), [3]time.Duration{cpuOf(t, servers[0].PID()), cpuOf(t, servers[1].PID()), cpuOf(t, attacker.pid)}
	var p99 [2][len(kinds)][]time.Duration
	for set := 1; ; set++ {
		for range rounds {
			for i, of := range round(good, length) {
				for kind, d := range of {
					p99[i][kind] = append(p99[i][kind], d)
				}
			}
		}
		within := true
		for i, kind := range kinds {
			with, without := quantile(p99[0][i], 1.0/4), quantile(p99[1][i], 1.0/4)
			within = within && with <= without*12/10+allowance
			t.Logf("%s: P99 %v beside %d slow clients, %v without (%.2fx); medians %v and %v; rounds %v and %v", kind, with, slowClients, without,
				float64(with)/float64(without), quantile(p99[0][i], 1.0/2), quantile(p99[1][i], 1.0/2), p99[0][i], p99[1][i])
		}
		if within {
			break
		}
		require.Less(t, set, sets, "P99 beside slow clients is more than 1.2 times as long and %v", allowance)
	}
	share := float64(cpuOf(t, servers[0].PID())-cpu[0]-cpuOf(t, servers[1].PID())+cpu[1]) / float64(time.Since(began))
	own := float64(cpuOf(t, attacker.pid)-cpu[2]) / float64(time.Since(began))
	attacker.exceeds("again", 2*slowClients, "they were thrown out and came again")
	again := attacker.tell("off")
	t.Logf("%d slow clients came %d times; they took %.2f of a processor, and %.2f for themselves", slowClients, again, share, own)
	require.Less(t, share, max(maxCPU, maxCost*own))
}

// cpuOf returns how long a process has computed (proc(5), stat: utime and stime in
// ticks of 10 ms).
func cpuOf(t *testing.T, pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	require.NoError(t, err)
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	var ticks int64
	for _, f := range fields[11:13] {
		n, err := strconv.ParseInt(f, 10, 64)
		require.NoError(t, err)
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// kinds are the requests of a good client.
var kinds = [...]string{"POST /v1/like", "GET /v1/count"}

// p99s are the P99 of rounds, by kind.
// goodClient is everybody else.
type goodClient struct {
	t          *testing.T
	client     *http.Client
	url, token string
}

// round likes and reads on both servers in turn, for a time, and returns the P99 of
// each kind on each.
func round(good [2]*goodClient, length time.Duration) (p99 [2][len(kinds)]time.Duration) {
	var took [2][len(kinds)][]time.Duration
	for i, end := 0, time.Now().Add(length); time.Now().Before(end); i++ {
		id, last := strconv.Itoa(i+1), i%20 == 0   // of its connection: one in twenty is new
		for _, s := range [2]int{i % 2, 1 - i%2} { // each is the first every other time
			took[s][0] = append(took[s][0], good[s].call(http.MethodPost, "/v1/like", `{"item_id":"`+id+`","item_type":"post"}`, last))
			took[s][1] = append(took[s][1], good[s].call(http.MethodGet, "/v1/count?item_type=post&item_id="+id, "", last))
		}
	}
	for s := range took {
		for kind, all := range took[s] {
			slices.Sort(all)
			p99[s][kind] = all[len(all)*99/100]
		}
	}
	return p99
}

// call sends a request, the last one of its connection or not, and returns how long
// its answer took.
func (g *goodClient) call(method, path, body string, last bool) time.Duration {
	req, err := http.NewRequestWithContext(g.t.Context(), method, g.url+path, strings.NewReader(body))
	require.NoError(g.t, err)
	req.Header.Set("Authorization", "Bearer "+g.token)
	req.Close = last
	began := time.Now()
	resp, err := g.client.Do(req)
	require.NoError(g.t, err)
	_, err = io.Copy(io.Discard, resp.Body)
	require.NoError(g.t, err)
	took := time.Since(began)
	require.NoError(g.t, resp.Body.Close())
	require.Equal(g.t, http.StatusOK, resp.StatusCode)
	return took
}

// quantile returns the value below which a share of the others is.
func quantile(d []time.Duration, share float64) time.Duration {
	d = slices.Sorted(slices.Values(d))
	return d[int(float64(len(d))*share)]
}
