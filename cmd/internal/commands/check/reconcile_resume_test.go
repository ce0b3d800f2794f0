package check

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/access/auth"
	"likectl/pkg/api/adminapi"
)

// interrupter cancels a command when it prints a text.
type interrupter struct {
	at     string
	cancel context.CancelFunc
}

func (i interrupter) Write(p []byte) (int, error) {
	if strings.Contains(string(p), i.at) {
		i.cancel()
	}
	return len(p), nil
}

func TestAllResumesAfterAnInterrupt(t *testing.T) {
	for _, through := range []string{"the folder", "a server"} {
		t.Run(through, func(t *testing.T) {
			data := broken(t)
			// The second page begins with item 501, and the third has item 1100.
			damage(t, data, `with recursive n(id) as (select 6 union all select id + 1 from n where id < 1200)
				insert into counters (counter, item_type, item_id, count, version) select 1, 1, id, id in (600, 1100), 1 from n`)
			args := []string{"--all", "--data", data}
			var scans sync.WaitGroup
			if through == "a server" {
				args = append(args, "--admin", serveAdmin(t, data, &scans))
			}
			run := func(stopAt string, more ...string) (string, error) {
				defer scans.Wait()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var stderr bytes.Buffer
				cmd := NewReconcileCmd()
				cmd.SetArgs(append(more, args...))
				cmd.SetOut(interrupter{stopAt, cancel})
				cmd.SetErr(&stderr)
				cmd.SilenceErrors, cmd.SilenceUsage = true, true
				err := cmd.ExecuteContext(ctx)
				return stderr.String(), err
			}
			_, err := run("post:600", "--max-rate", "500")
			require.Equal(t, cli.Interrupted, cli.CodeOf(err), err)

			damage(t, data, "update counters set count = 9 where item_id = 1")
			notices, err := run("no stop")
			require.NoError(t, err)
			require.Contains(t, notices, "resuming the run of")
			out, _, err := execute(t, args...)
			require.NoError(t, err)
			require.Contains(t, out, "post:1 ", "the resumed run had skipped it")
			require.Contains(t, out, "1 differed")
		})
	}
}

func serveAdmin(t *testing.T, data string, requests *sync.WaitGroup) string {
	assembly := open1(t, data)
	t.Cleanup(func() { require.NoError(t, assembly.Close(context.Background())) })
	tokens, err := auth.New(auth.Default(assembly.Secret))
	require.NoError(t, err)
	admin := adminapi.New(adminapi.Config{
		Service: assembly.Tier.Service, Auditor: assembly.Tier.Auditor, Checkpoints: assembly.Checkpoints(), Types: map[string]int{"post": 1},
		Authorize: adminapi.AdminOnly(tokens), Log: slog.New(slog.DiscardHandler),
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		defer requests.Done()
		admin.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}
