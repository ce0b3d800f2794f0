package apptest

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/suites/tiertest"
)

// startByHand runs test-server as from a terminal, and returns its process and address.
func (p *project) startByHand(env ...string) (*exec.Cmd, string) {
	cmd := p.command(tiertest.Build(p.t), "test-server")
	cmd.Env = append(os.Environ(), "TMPDIR="+p.tmp)
	cmd.Env = append(cmd.Env, env...)
	cmd.Stderr = p.t.Output()
	out, err := cmd.StdoutPipe()
	require.NoError(p.t, err)
	require.NoError(p.t, cmd.Start())
	p.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	var report struct{ URL string }
	require.NoError(p.t, json.NewDecoder(out).Decode(&report))
	return cmd, report.URL
}

func TestTheServerDeletesItsDataWhenTheTerminalCloses(t *testing.T) {
	// Under nohup, a child ignores the signal too, unless its parent handles it.
	_, stop := signal.NotifyContext(t.Context(), syscall.SIGHUP)
	defer stop()
	p := newProject(t)
	cmd, _ := p.startByHand()
	require.Len(t, p.services(), 1)
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	require.NoError(t, cmd.Wait())
	require.Empty(t, p.services())
}

func TestTheServerIgnoresTheVariablesOfTheAppsClient(t *testing.T) {
	newProject(t).startByHand("LIKECTL_URL=http://127.0.0.1:1", "LIKECTL_API_URL=http://127.0.0.1:1", "LIKECTL_SERVICE_TOKEN=dev")
}

func TestTheServerAllowsLocalPages(t *testing.T) {
	_, url := newProject(t).startByHand()
	for origin, allowed := range map[string]bool{
		"http://localhost": true, "http://localhost:3000": true, "http://127.0.0.1:5173": true, "http://[::1]:8000": true,
		"https://example.com": false, "http://localhost.example.com:3000": false,
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/v1/count?item_type=post&item_id=a", http.NoBody)
		require.NoError(t, err)
		request.Header.Set("Origin", origin)
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, allowed, response.Header.Get("Access-Control-Allow-Origin") == origin, origin)
	}
}
