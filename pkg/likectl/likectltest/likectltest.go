// Package likectltest starts a throwaway likectl service for a test. It runs the binary, so it adds no module to a
// program's dependencies. Package [likectl/pkg/likectl/containertest] runs the image instead.
//
//	likes := likectltest.Start(t, likectltest.Options{Tier: 3})
//	likes.Like(t.Context(), "ann", likectl.Item{Type: "post", ID: "hello"})
package likectltest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/internal/testserver"
)

// hangsAfter limits a start and a stop.
const hangsAfter = time.Minute

// Options describe the service. The zero value gives tier 1 with text ids, the change feed, top lists and erasure.
type Options struct {
	// Tier is 1 to 5. By default it is that of the configuration file, or 1.
	Tier int
	// Config is the path of the application's configuration file. Its backends, addresses and data folder are not used.
	Config string
	// Env overrides keys of the configuration, such as LIKECTL_LIMITS_ENABLED. The test's own LIKECTL_ variables are ignored.
	Env map[string]string
	// Binary is the path of likectl. By default it is looked up in PATH.
	Binary string
}

// Service is a running service and its client.
type Service struct {
	*likectl.Client
	// URL and Secret are for an application that calls [likectl.New] itself.
	URL    string
	Secret []byte
}

// Start starts an empty service, or ends the test with the reason why it cannot. Each service has its own ports and
// data, so tests may run in parallel. It is stopped and deleted when the test ends, also if the test's process is killed.
// If the test fails, its output includes the service's log.
func Start(tb testing.TB, o Options) *Service {
	tb.Helper()
	p, err := startProcess(o, tb.TempDir())
	if err != nil {
		tb.Fatalf("likectltest: %v", err)
	}
	report, err := p.awaitReport()
	if err != nil {
		tb.Fatalf("likectltest: the service did not start: %v\n%s", err, &p.log)
	}
	tb.Cleanup(func() {
		if err := p.stop(); err != nil {
			tb.Errorf("likectltest: the service failed: %v", err)
		}
		if tb.Failed() {
			tb.Logf("likectltest: the log of %s:\n%s", report.URL, &p.log)
		}
	})
	client, err := report.Dial(tb.Context())
	if err != nil {
		tb.Fatalf("likectltest: %v", err)
	}
	tb.Cleanup(client.Close)
	return &Service{Client: client, URL: report.URL, Secret: report.Secret}
}

// process is `likectl test-server`, which runs until its standard input closes.
type process struct {
	cmd  *exec.Cmd
	kill context.CancelFunc
	in   io.Closer
	out  io.Reader
	log  bytes.Buffer // may be read only after stop
}

func startProcess(o Options, tempDir string) (p *process, err error) {
	binary, err := exec.LookPath(cmp.Or(o.Binary, "likectl"))
	if err != nil {
		return nil, fmt.Errorf("%w; install likectl with `make install` in its repository, or set Options.Binary", err)
	}
	args := []string{"test-server", "--config", o.Config}
	if o.Tier != 0 {
		args = append(args, "--tier", strconv.Itoa(o.Tier))
	}
	ctx, kill := context.WithCancel(context.Background()) // the test's context ends before its clean-up functions run
	p = &process{cmd: exec.CommandContext(ctx, binary, args...), kill: kill}
	p.cmd.Env = append(environment(o.Env), "TMPDIR="+tempDir)
	p.cmd.Stderr = &p.log
	p.cmd.WaitDelay = time.Second // the binary may be a script whose child keeps the log open
	p.in, err = p.cmd.StdinPipe()
	if err == nil {
		p.out, err = p.cmd.StdoutPipe()
	}
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		kill()
		return nil, err
	}
	return p, nil
}

// environment leaves out the variables that configure another service, such as the developer's own.
func environment(overrides map[string]string) []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "LIKECTL_") })
	for name, value := range overrides {
		env = append(env, name+"="+value)
	}
	return env
}

// awaitReport waits until the service is ready. If it returns an error, the process has ended.
func (p *process) awaitReport() (testserver.Report, error) {
	var report testserver.Report
	limit := time.AfterFunc(hangsAfter, p.kill)
	err := json.NewDecoder(p.out).Decode(&report)
	inTime := limit.Stop()
	if err == nil {
		return report, nil
	}
	exit := p.stop()
	switch {
	case !inTime:
		return report, fmt.Errorf("%s was not ready after %v", p.cmd.Path, hangsAfter)
	case exit != nil && errors.Is(err, io.EOF):
		return report, fmt.Errorf("%s: %w", p.cmd.Path, exit)
	default:
		return report, fmt.Errorf("%s printed no address, so it may not be likectl: %w", p.cmd.Path, err)
	}
}

func (p *process) stop() error {
	defer p.kill()
	limit := time.AfterFunc(hangsAfter, p.kill)
	defer limit.Stop()
	_ = p.in.Close() // Wait reports how the process ended
	return p.cmd.Wait()
}
