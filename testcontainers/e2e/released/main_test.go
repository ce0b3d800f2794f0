package released_test

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	containers "likectl/testcontainers"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

// eachRelease runs a test with the folder of each release.
func eachRelease(t *testing.T, test func(t *testing.T, folder string)) {
	t.Helper()
	folders, err := filepath.Glob("testdata/*")
	require.NoError(t, err)
	require.NotEmpty(t, folders)
	for _, folder := range folders {
		t.Run(filepath.Base(folder), func(t *testing.T) { test(t, folder) })
	}
}

// request is a call of the API, in the form in which it is recorded.
type request struct {
	Method, Path string
	Body         string `json:",omitempty"`
	Token        string `json:",omitempty"`
	MinVersion   string `json:",omitempty"`
}

type answer struct {
	status int
	header http.Header
	body   string
}

func (r request) send(t *testing.T, base string) answer {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), r.Method, base+r.Path, strings.NewReader(r.Body))
	require.NoError(t, err)
	if r.Token != "" {
		req.Header.Set("Authorization", "Bearer "+r.Token)
	}
	if r.MinVersion != "" {
		req.Header.Set("Like-Min-Version", r.MinVersion)
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return answer{resp.StatusCode, resp.Header, string(body)}
}

func get(path string) request { return request{Method: http.MethodGet, Path: path} }
