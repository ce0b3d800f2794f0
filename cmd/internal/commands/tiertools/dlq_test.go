package tiertools

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/logrecord"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/configtest"
	"likectl/tiers/tier3/deadletter"
)

func TestMain(m *testing.M) { containers.Main(m) }

var at = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

func record(user int64) store.Record {
	item := likes.Item{Type: 1, ID: 7}
	m := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(user)}, Fixed: likes.ClockAt(at, 1)}
	return store.Record{Offset: user, Time: at, Key: logrecord.AppendKey(nil, item), Value: logrecord.Append(nil, logrecord.Of(m, likes.EventID{}, "post", 0))}
}

// letters are three dead letters: one replayable, one from a later version, and one with unprintable bytes.
func letters() []deadletter.Letter {
	later, broken := record(2), record(3)
	later.Value = []byte(strings.Replace(string(later.Value), `"v":1`, `"v":2`, 1))
	broken.Key, broken.Value = []byte("\xff"), []byte("\x1b[31m\xff")
	all := []deadletter.Letter{
		deadletter.Of("like-events", 3, record(1), errors.New("the database refused it")),
		deadletter.Of("like-events", 3, later, logrecord.ErrVersion),
		deadletter.Of("like-events", 4, broken, errors.New("no event: \x1b[31m\n\tred")),
	}
	for i := range all {
		all[i].SetAside = at.Add(time.Duration(i+1) * time.Minute)
	}
	return all
}

// dlqFixture runs the command on in-memory logs.
type dlqFixture struct {
	log, dead *storetest.MemoryLog
	closed    int
}

func newDLQFixture(t *testing.T) *dlqFixture {
	t.Helper()
	t.Setenv("LIKECTL_KAFKA_ADDRS", "127.0.0.1:9092")
	s := &dlqFixture{log: storetest.NewMemoryLog(4), dead: storetest.NewMemoryLog(2)}
	require.NoError(t, deadletter.Append(t.Context(), s.dead, letters()))
	return s
}

func (s *dlqFixture) run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return execute(t, newDLQCmd(func(context.Context, config.Config) (store.Log, store.Log, func(context.Context) error, error) {
		return s.log, s.dead, func(context.Context) error { s.closed++; return nil }, nil
	}, listDeadLetters, replayDeadLetters), args)
}

func execute(t *testing.T, cmd *cobra.Command, args []string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetOut(&out)
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

func TestList(t *testing.T) {
	s := newDLQFixture(t)
	out, err := s.run(t, "list")
	require.NoError(t, err)
	require.Equal(t, strings.Join([]string{
		"SET ASIDE             FROM             APPENDED              BYTES  REPLAY  REASON",
		"2026-11-30T12:01:00Z  like-events 3:1  2026-11-30T12:00:00Z  232    yes     the database refused it",
		"2026-11-30T12:02:00Z  like-events 3:2  2026-11-30T12:00:00Z  232    no      an event of a version that this likectl does not know",
		"2026-11-30T12:03:00Z  like-events 4:3  2026-11-30T12:00:00Z  7      no      no event: �[31m��red",
		"",
	}, "\n"), out)
	require.Equal(t, 1, s.closed)

	out, err = s.run(t, "list", "--limit", "2")
	require.NoError(t, err)
	_, after, more := strings.Cut(out, "there are more: --after ")
	require.True(t, more)
	out, err = s.run(t, "list", "--after", strings.TrimSpace(after))
	require.NoError(t, err)
	require.Contains(t, out, "4:3")
	require.NotContains(t, out, "3:2")
	require.NotContains(t, out, "more")

	out, err = s.run(t, "list", "-o", "json", "--partition", "3,4", "--offset", "1", "--offset", "3")
	require.NoError(t, err)
	var got []map[string]any
	require.NoError(t, json.Unmarshal([]byte(out), &got))
	require.Len(t, got, 2)
	require.Equal(t, map[string]any{
		"place": got[0]["place"], "set_aside": "2026-11-30T12:01:00Z", "topic": "like-events", "partition": 3.0, "offset": 1.0,
		"appended_at": "2026-11-30T12:00:00Z", "reason": "the database refused it", "replayable": true, "key": "1:7", "value": string(record(1).Value),
	}, got[0])
	require.Equal(t, "/w==", got[1]["key_base64"])
	require.Equal(t, "G1szMW3/", got[1]["value_base64"])
	require.Contains(t, got[1]["why"], "not a JSON object")

	out, err = s.run(t, "list", "-o", "json", "--topic", "other")
	require.NoError(t, err)
	require.Equal(t, "[]\n", out)
	out, err = s.run(t, "list", "--since", "2026-11-30T13:02:00+01:00", "--until", "2026-11-30T12:03:00Z")
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(out, "\n"))
	require.Contains(t, out, "3:2")
}

func (s *dlqFixture) appended() (n int) {
	for p := range s.log.Partitions() {
		n += len(s.log.Records(p))
	}
	return n
}

func TestReplayIsDryUnlessItIsToldOtherwise(t *testing.T) {
	s := newDLQFixture(t)
	for _, args := range [][]string{{"replay"}, {"replay", "--dry-run"}} {
		out, err := s.run(t, args...)
		require.NoError(t, err)
		require.Contains(t, out, "like-events 3:1 can be replayed\n")
		require.Contains(t, out, "like-events 3:2 stays: an event of a version")
		require.Contains(t, out, "like-events 4:3 stays: no event: it is not a JSON object")
		require.Contains(t, out, "\n1 dead letter can be replayed, 2 cannot be yet; nothing was changed\nreplay them: the same command with --dry-run=false\n")
		require.Zero(t, s.appended())
	}
	out, err := s.run(t, "replay", "-o", "json", "--partition", "3")
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	require.Len(t, lines, 3)
	require.JSONEq(t, `{"dry_run":true,"replayable":1,"replayed":0,"refused":1,"complete":true}`, lines[2])
	require.Contains(t, lines[0], `"replayable":true,"replayed":false`)

	out, err = s.run(t, "replay", "--dry-run=false", "--partition", "3")
	require.NoError(t, err)
	require.Contains(t, out, "like-events 3:1 is in the log again\n")
	require.Contains(t, out, "\n1 dead letter replayed, 1 cannot be yet\n")
	require.Equal(t, 1, s.appended())
	out, err = s.run(t, "replay", "--dry-run=false", "-o", "json")
	require.NoError(t, err)
	require.Contains(t, out, `{"dry_run":false,"replayable":0,"replayed":0,"refused":2,"complete":true}`)
	require.Equal(t, 1, s.appended())
	out, err = s.run(t, "list", "--partition", "3")
	require.NoError(t, err)
	require.NotContains(t, out, "3:1")
}

func TestAReplayThatBreaksOffSaysWhatToDo(t *testing.T) {
	s := newDLQFixture(t)
	s.log.OnAppend(func(store.Part) storetest.LogFault {
		return storetest.LogFault{After: likes.Errorf(likes.ErrUncertain, "the answer was lost")}
	})
	out, err := s.run(t, "replay", "--dry-run=false")
	require.ErrorIs(t, err, likes.ErrUncertain)
	require.Equal(t, cli.Failure, cli.CodeOf(err))
	require.Contains(t, out, "0 dead letters replayed")
	require.Contains(t, out, "run it again")
	out, err = s.run(t, "replay", "--dry-run=false", "-o", "json")
	require.ErrorIs(t, err, likes.ErrUncertain)
	require.Contains(t, out, `"complete":false`)
	require.Equal(t, 2, s.closed)
}

func TestWhatIsWrongWithACallIsSaid(t *testing.T) {
	s := newDLQFixture(t)
	for args, says := range map[string]string{
		"list --limit 0":                "--limit is 0, want 1 to 100000",
		"list --after x":                "--after",
		"list --since yesterday":        "--since yesterday: want a time such as 20",
		"list --since -1h":              "--since",
		"replay --until 30.11.2026":     "--until",
		"replay --since 1h --until 24h": "the range is empty",
		"list -c missing.yaml":          "missing.yaml",
	} {
		_, err := s.run(t, strings.Fields(args)...)
		require.ErrorContains(t, err, says, args)
		require.Equal(t, cli.Usage, cli.CodeOf(err), args)
	}
	t.Setenv("LIKECTL_KAFKA_ADDRS", "")
	_, err := s.run(t, "list")
	require.ErrorContains(t, err, "-c configs/tier3.yaml")
	require.Equal(t, cli.Usage, cli.CodeOf(err))
	require.Zero(t, s.closed)
}

func TestExamplesParse(t *testing.T) {
	nothing := func(context.Context, io.Writer, logOpener, dlqOptions) error { return nil }
	for _, sub := range NewDLQCmd().Commands() {
		for line := range strings.Lines(sub.Example) {
			_, command, _ := strings.Cut(line, "likectl dlq ")
			cmd := newDLQCmd(nil, nothing, nothing)
			cmd.SetArgs(strings.Fields(strings.Replace(command, "configs/", "../../../../configs/", 1)))
			require.NoError(t, cmd.Execute(), line)
		}
	}
}

// TestWithKafka: the command creates no topic, and lists and replays the letters of an existing one.
func TestWithKafka(t *testing.T) {
	broker := containers.SharedKafka(t)
	name := "t-" + likes.NewEventID(time.Now()).String()
	for k, v := range map[string]string{
		"ADDRS": broker.Addr(), "TOPIC": name, "DEAD_LETTER_TOPIC": name + "-dead", "PARTITIONS": "4", "TIMEOUT": "30s", // the machine may be busy
	} {
		t.Setenv("LIKECTL_KAFKA_"+k, v)
	}
	_, err := execute(t, NewDLQCmd(), []string{"list"})
	require.ErrorContains(t, err, name)
	require.ErrorContains(t, err, "there is no such topic")
	require.ErrorContains(t, err, "with -c")
	require.Equal(t, cli.Usage, cli.CodeOf(err))

	open := func(topic string) *kafka.Log {
		c := configtest.Kafka(topic, broker.Addr())
		c.Partitions, c.Replication, c.MinISR, c.Timeout = 4, 1, 1, 30*time.Second
		l, err := kafka.Open(t.Context(), c)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, l.Close()) })
		return l
	}
	log, dead := open(name), open(name+"-dead")
	out, err := execute(t, NewDLQCmd(), []string{"list", "-o", "json"})
	require.NoError(t, err)
	require.Equal(t, "[]\n", out)
	recent := letters()
	for i := range recent {
		recent[i].SetAside = time.Now() // the broker deletes records that are older than the topic's retention
	}
	require.NoError(t, deadletter.Append(t.Context(), dead, recent))
	out, err = execute(t, NewDLQCmd(), []string{"replay", "--dry-run=false"})
	require.NoError(t, err)
	require.Contains(t, out, "1 dead letter replayed, 2 cannot be yet")
	bounds, err := log.Bounds(t.Context())
	require.NoError(t, err)
	n := int64(0)
	for _, b := range bounds {
		n += b.End
	}
	require.EqualValues(t, 1, n)
	out, err = execute(t, NewDLQCmd(), []string{"list"})
	require.NoError(t, err)
	require.Equal(t, 3, strings.Count(out, "\n"))
}
