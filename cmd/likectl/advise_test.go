package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

const (
	exampleDSN = "postgres://likectl@db.example.com/likectl"
	// ownSettings has an issuer, which no store records. Without it, a server refuses the test's token.
	ownSettings = "ids: {users: text, items: text}\nauth: {issuer: shop}\nlimits: {enabled: false}\n"
)

var (
	printedCommand = regexp.MustCompile(`(?m)^  (\S*likectl'? .*)$`)
	printedTarget  = regexp.MustCompile(`> (\S+)`)
)

// advised returns the commands that `tiers advise` prints. It is not told the server's file.
func (s *service) advised(flags ...string) (commands []string) {
	s.t.Helper()
	out, err := s.bareCommand(append([]string{"tiers", "advise", "--window", "500ms"}, flags...)...).CombinedOutput()
	require.EqualError(s.t, err, "exit status 3", "%s", out)

	for _, match := range printedCommand.FindAllStringSubmatch(string(out), -1) {
		commands = append(commands, match[1])
	}
	require.NotEmpty(s.t, commands, "%s", out)
	return commands
}

// followAdvice runs the commands as printed, and restarts with their target. After the first, it replaces the target's examples.
func (s *service) followAdvice(commands []string, tier int, examples ...string) {
	s.t.Helper()
	s.shell(commands[0])
	name := printedTarget.FindStringSubmatch(commands[0])[1]
	written, err := os.ReadFile(filepath.Join(s.dir, name))
	require.NoError(s.t, err)
	target := strings.NewReplacer(examples...).Replace(string(written))
	s.writeFile(name, target)
	s.shell(strings.Join(commands[1:], "\n"))

	s.tier = tier
	s.startBare(s.program().Command(s.t.Context(), "serve", "-c", name, "--data", s.data, "--listen", s.api, "--admin-listen", s.admin))
	require.Contains(s.t, s.bare("migrate", "status", "--admin", "http://"+s.admin, "-c", name), fmt.Sprintf("Tier %d serves", tier))
}

// keepReading reads a count until stop is called.
func (s *service) keepReading() (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case done <- struct{}{}:
				return
			case <-s.t.Context().Done():
				return
			case <-time.After(10 * time.Millisecond):
				s.request(s.t, "GET", "/v1/count?item_type=post&item_id=first", "")
			}
		}
	}()
	return func() { <-done }
}

// adviceLeadsUpTheTiers goes from SQLite to tier 3, and at night to tier 4.
func adviceLeadsUpTheTiers(t *testing.T, broker string) {
	s := newService(t, 1)
	s.restartWith("embedded: true\n" + ownSettings)
	s.like("ann", "first")
	s.followAdvice(s.advised("--database-cpu", "85"), 1, exampleDSN, containers.SharedPostgres(t).Database(t))

	stopReading := s.keepReading()
	commands := s.advised("--database-cpu", "85")
	stopReading()
	s.followAdvice(commands, 2, "127.0.0.1:6379", containers.StartRedis(t).Addr())

	topic := fmt.Sprint("advised-", time.Now().UnixNano())
	const oneBroker = "kafka:\n  partitions: 2\n  stripes: 2\n  replication: 1\n  min_isr: 1\n  timeout: 30s\n  topic: %s\n  dead_letter_topic: %[1]s-dead\n"
	s.followAdvice(s.advised("--database-cpu", "85"), 3, "127.0.0.1:9092", broker, "kafka:\n", fmt.Sprintf(oneBroker, topic))

	if longtest.Pick(false, true) {
		stopLiking := s.keepLiking()
		commands = s.advised("--instances", "10000000")
		stopLiking()
		oneNode := "cassandra:\n  replication: 1\n  timeout: 20s\n"
		s.followAdvice(commands, 4, "127.0.0.1:9042", containers.StartCassandra(t).Addr(), "cassandra:\n", oneNode)
	}
	s.like("bob", "first")
	s.awaitLikes("first", 2)
}

func TestAdviceForAServerWithoutAFile(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.data = "my likes"
	s.startWithoutFile()
	s.token = strings.TrimSpace(s.shell("likectl token --user 999 --scope service --data 'my likes'"))
	s.like("1", "5")

	s.followAdvice(s.advised("--database-cpu", "85"), 1, exampleDSN, containers.SharedPostgres(t).Database(t))
	s.awaitLikes("5", 1)
}
