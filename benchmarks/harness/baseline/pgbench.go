package baseline

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"likectl/benchmarks/harness/runner"
)

// Pgbench measures a scheme with pgbench. The pgbench program runs inside the server's container, connects over the
// Unix socket, and uses prepared statements.
func (d *Postgres) Pgbench(ctx context.Context, s Scheme, t runner.Traffic, clients int, length time.Duration) (runner.Sample, error) {
	return d.Round(ctx, s, func(name string) (runner.Sample, int64, error) {
		out, err := d.runScript(ctx, name, pick(t)+s.like, clients, length)
		return out, 0, err
	})
}

// runScript runs a pgbench script on a database.
func (d *Postgres) runScript(ctx context.Context, name, script string, clients int, length time.Duration) (runner.Sample, error) {
	if err := d.Copy(ctx, "/tmp/script.sql", []byte(script)); err != nil {
		return runner.Sample{}, err
	}
	// Add time for connecting. pgbench includes that time in the duration (-T), but excludes it from the reported rate.
	seconds := int(math.Ceil(length.Seconds())) + clients/connectsPerSecond
	_, port, _ := strings.Cut(d.Addr(), ":")
	command := fmt.Sprintf("pgbench -U postgres -h /var/run/postgresql -p %s -n -M prepared -f /tmp/script.sql -c %d -j %d -T %d %s && times",
		port, clients, min(clients, 2), seconds, name)
	m := runner.NewMeter(false, map[string]int{runner.Database: d.PID})
	text, err := d.Exec(ctx, "sh", "-c", command)
	if err != nil {
		return runner.Sample{}, err
	}
	out, err := parsePgbench(text)
	if err != nil {
		return out, err
	}
	used := out.CPU[runner.Client]
	out.CPU = m.PerLike(out.Done)
	out.CPU[runner.Client] = used
	return out, nil
}

// connectsPerSecond is a lower bound on the sessions that Postgres opens per second on a busy machine.
const connectsPerSecond = 40

// pick returns the first lines of a pgbench script, which choose a random item and user. pgbench's Zipf distribution
// matches [rand.Zipf] with the same exponent.
func pick(t runner.Traffic) string {
	item := fmt.Sprintf("random(1, %d)", runner.Items)
	switch t {
	case runner.Hot:
		item = "1"
	case runner.Zipf:
		item = fmt.Sprintf("random_zipfian(1, %d, %g)", runner.Items, runner.Exponent)
	case runner.Spread:
		item = fmt.Sprintf("case when random(0, 1) = 0 then random(1, %d) else random(%d, %d) end", runner.Popular, runner.Popular+1, runner.SpreadItems)
	case runner.Uniform:
	}
	return fmt.Sprintf("\\set item %s\n\\set user random(1, %d)\n", item, int64(runner.Users))
}

var (
	pgbenchTPS     = regexp.MustCompile(`(?m)^tps = ([0-9.]+)`)
	pgbenchDone    = regexp.MustCompile(`(?m)^number of transactions actually processed: ([0-9]+)`)
	pgbenchFailed  = regexp.MustCompile(`(?m)^number of failed transactions: ([0-9]+)`)
	pgbenchLatency = regexp.MustCompile(`(?m)^latency average = ([0-9.]+) ms`)
	// shellTimes matches the user and system CPU time of child processes, as printed by the shell's "times" builtin.
	shellTimes = regexp.MustCompile(`(?m)^([0-9]+)m([0-9.]+)s ([0-9]+)m([0-9.]+)s\n?\z`)
)

var errNoTime = errors.New("pgbench had no time for a single transaction: its sessions took it all to open")

// parsePgbench parses the output of pgbench, followed by the output of the shell's "times" builtin.
func parsePgbench(text string) (s runner.Sample, err error) {
	number := func(re *regexp.Regexp, group int) float64 {
		found := re.FindStringSubmatch(text)
		if found == nil {
			err = fmt.Errorf("pgbench printed no %s: %.2000s", re, text)
			return 0
		}
		v, e := strconv.ParseFloat(found[group], 64)
		if e != nil {
			err = e
		}
		return v
	}
	if done := number(pgbenchDone, 1); err == nil && done == 0 {
		return s, errNoTime
	}
	s.Rate, s.Done = number(pgbenchTPS, 1), int64(number(pgbenchDone, 1))
	seconds := number(shellTimes, 1)*60 + number(shellTimes, 2) + number(shellTimes, 3)*60 + number(shellTimes, 4)
	if failed := number(pgbenchFailed, 1); err == nil && failed > 0 {
		err = fmt.Errorf("%.0f transactions of pgbench failed", failed)
	}
	s.Extra = map[string]float64{"mean_ms": number(pgbenchLatency, 1)}
	s.CPU = map[string]float64{runner.Client: runner.PerOne(time.Duration(seconds*float64(time.Second)), s.Done)}
	return s, err
}
