package server

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// tornRegisters read one counter before a change and the others after it.
type tornRegisters struct {
	store.Registers
	early  likes.Counter
	change func()
}

func (r tornRegisters) Scan(ctx context.Context, _ []byte, limit int) ([]store.SlotEdge, []byte, error) {
	before, _, err1 := r.Registers.Scan(ctx, nil, limit)
	r.change()
	after, _, err2 := r.Registers.Scan(ctx, nil, limit)
	return append(slices.DeleteFunc(before, func(e store.SlotEdge) bool { return e.Counter != r.early }),
		slices.DeleteFunc(after, func(e store.SlotEdge) bool { return e.Counter == r.early })...), nil, errors.Join(err1, err2)
}

func TestABackupOfTier4KeepsOneVoteOfASwitch(t *testing.T) {
	settings := map[string]any{"counters": map[string]any{
		"up": map[string]any{"id": 10, "kind": "set", "group": "vote"}, "down": map[string]any{"id": 11, "kind": "set", "group": "vote"},
	}}
	ctx, s := t.Context(), serveText(t, "4", settings)[0]
	assembly := s.assembly()
	vote := func(user, item, counter string) {
		caller{t, s, user}.write("POST", "/v1/like", post(item, `"counter":"`+counter+`"`))
	}
	vote("ann", "both", "up")
	vote("ann", "neither", "down")
	source := assembly.Backups().Source(ctx, false)
	source.Registers = tornRegisters{source.Registers, likes.ConfiguredCounter(10, false), func() {
		vote("ann", "both", "down")
		vote("ann", "neither", "up")
		vote("gone", "neither", "up")
		eraseUser(t, assembly.Tier.Erasures, likes.UserID(caller{t, s, ""}.key(ids.Users, "gone")))
		require.NoError(t, assembly.Barrier(ctx))
	}}
	var file bytes.Buffer
	require.NoError(t, source.Write(ctx, &file))

	sum, err := backup.Check(bytes.NewReader(file.Bytes()), new(backup.Progress))
	require.NoError(t, err)
	data := t.TempDir()
	empty, err := service.Assemble(ctx, byFolder(data), service.Options{Create: true, Restore: true, KeepBacklog: true})
	require.NoError(t, err)
	target, err := empty.Backups().RestoreTarget(ctx)
	require.NoError(t, err)
	require.NoError(t, errors.Join(target.Restore(ctx, &file, sum, new(backup.Progress)), empty.Close(ctx)))
	settings["data"] = data
	restored := caller{t, serveText(t, "1", settings)[0], ""}
	for item, want := range map[string]string{"both": `{"up":0,"down":1}`, "neither": `{"up":1,"down":0}`} {
		require.Contains(t, restored.call("GET", "/v1/count?item_type=post&counter_types=up,down&item_id="+item, ""), want)
	}
}

func TestANewGroupKeepsEachUsersLatestVote(t *testing.T) {
	usual := voteGrace
	voteGrace = 2 * restoreEvery
	t.Cleanup(func() { voteGrace = usual })
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	data := t.TempDir()
	serve := func(running *testing.T, group string) caller {
		counters := map[string]any{
			"up": map[string]any{"id": 10, "kind": "set", "group": group}, "down": map[string]any{"id": 11, "kind": "set", "group": group},
		}
		settings := map[string]any{"postgres.dsn": dsn, "data": filepath.Join(data, group), "counters": counters}
		return caller{t, serveText(running, "1", settings)[0], "ann"}
	}
	counts := func(c caller) string {
		return c.call("GET", "/v1/count?item_type=post&counter_types=up,down&item_id=a", "")
	}

	var grouped caller
	t.Run("beside a server without the group", func(running *testing.T) {
		old := serve(running, "")
		old.write("POST", "/v1/like", post("a", `"counter":"up"`))
		old.write("POST", "/v1/like", post("a", `"counter":"down"`))
		old.as("bob").write("POST", "/v1/like", post("a", `"counter":"up"`))

		require.NoError(running, os.Mkdir(filepath.Join(data, "vote"), 0o700))
		require.NoError(running, os.Link(datadir.SecretIn(data), datadir.SecretIn(filepath.Join(data, "vote"))))
		grouped = serve(t, "vote")
		needed, err := grouped.s.assembly().NeedsVoteCheck(t.Context())
		require.NoError(running, err)
		require.False(running, needed, "a canary removes nothing")
	})

	alone := time.Now()
	repaired := func() bool { return strings.Contains(counts(grouped), `{"up":1,"down":1}`) }
	require.Eventually(t, repaired, 2*time.Minute, 100*time.Millisecond)
	require.Greater(t, time.Since(alone), voteGrace, "the other server may only be restarting")
}
