package migratetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// atTier3 starts one instance on real servers.
func atTier3(t *testing.T, env ...string) *fixture {
	f := newFixture(t)
	f.dsn = newDatabase(t)
	f.likectl.Env = append(f.likectl.Env, env...)
	f.serve("-c", f.config(3))
	f.flags = []string{"--data", f.data(0), "-c", f.config(3)}
	return f
}

func TestToCassandra(t *testing.T) {
	f := atTier3(t)
	l := startLoad(f)
	f.do("run", f.to(4)...)
	f.requireAt("finished", 4)
	l.finish()
}

func TestVerifyResumes(t *testing.T) {
	longtest.Only(t, "migrate")
	const edges, liked, slack = 20_000, 500, 1000
	f := atTier3(t, "LIKECTL_CASSANDRA_TIMEOUT=2s")
	(&load{f: f}).seed(edges, 1, func(i int) int { return items + i%liked })
	require.NoError(t, f.sql("analyze"))
	target := f.to(4)
	t.Log(f.migrate(0, "plan", target...))
	for _, action := range [][]string{append([]string{"start"}, target...), {"verify"}} {
		began := time.Now()
		f.do(action[0], action[1:]...)
		t.Logf("%s took %v", action[0], time.Since(began))
	}

	verify := f.likectl.Command(t.Context(), append([]string{"migrate", "verify", "--max-rate", fmt.Sprint(slack)}, f.flags...)...)
	require.NoError(t, verify.Start())
	var saved struct{ Rows int }
	advance := func() {
		before := saved.Rows
		fleet.Await(t, patience, func() error {
			if text := f.status().Record.Checkpoints["verify repair=false edges 0"]; text != nil {
				require.NoError(t, json.Unmarshal(text, &saved))
			}
			if require.GreaterOrEqual(t, saved.Rows, before, "it started over"); saved.Rows < before+3*slack {
				return errors.New("the verification does not advance")
			}
			return nil
		})
	}
	advance()
	node, paused := containers.SharedCassandra(t), time.Now() // nightly tests run one at a time
	node.Pause(t)
	fleet.Await(t, patience, func() error {
		if out := f.migrate(0, "status"); !strings.Contains(out, "cannot reach cassandra") || time.Since(paused) < 5*time.Second {
			return errors.New(out)
		}
		return nil
	})
	node.Unpause(t)
	advance()
	require.NoError(t, errors.Join(f.servers[0].Kill(), f.servers[0].Start(t.Context())))
	advance()
	f.do("resume", "--max-rate", "1000000")
	require.NoError(t, verify.Wait())
	require.EqualValues(t, 2*(edges+liked), f.status().Record.Verified.Checked, "each row counts once")
}
