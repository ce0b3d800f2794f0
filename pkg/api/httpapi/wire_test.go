package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/api/httpserver"
)

// talk sends bytes on a new connection and returns the responses. It stops when the server closes the connection, or
// shortly after the expected number.
func talk(tb testing.TB, addr, sent string, wanted int) []answer {
	tb.Helper()
	c := dial(tb, addr)
	_, err := io.WriteString(c, sent)
	require.NoError(tb, err)
	var got []answer
	for r := bufio.NewReader(c); ; {
		if len(got) == wanted {
			require.NoError(tb, c.SetReadDeadline(time.Now().Add(200*time.Millisecond)))
		}
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			return got
		}
		body, err := io.ReadAll(resp.Body)
		require.NoError(tb, err)
		require.NoError(tb, resp.Body.Close())
		if resp.Close {
			resp.Header.Set("Connection", "close")
		}
		got = append(got, answer{status: resp.StatusCode, header: resp.Header, raw: string(body)})
	}
}

// statuses returns those of answers, and whether the last one ended the connection.
func statuses(answers []answer) string {
	var b strings.Builder
	for _, a := range answers {
		fmt.Fprintf(&b, "%d ", a.status)
		if a.header.Get("Connection") == "close" {
			b.WriteString("close ")
		}
	}
	return strings.TrimSpace(b.String())
}

// TestServer_FramesRequestsAsOthersDo guards against request smuggling: ambiguous framing is rejected or closes the
// connection (RFC 9112, 6.3 and 11.2).
func TestServer_FramesRequestsAsOthersDo(t *testing.T) {
	f := newFixture(t)
	_, addr := serving(t, f.api, func(*httpserver.ServerConfig) {})
	head := "POST /v1/like HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + f.token(1, auth.User) + "\r\n"
	like := func(framing, body string) string { return head + framing + "\r\n" + body }
	length := fmt.Sprintf("Content-Length: %d\r\n", len(goodLike))
	hidden := "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"
	chunked := fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(goodLike), goodLike)
	for name, c := range map[string]struct{ sent, want string }{
		"two in one packet":          {like(length, goodLike) + hidden, "200 200"},
		"chunked":                    {like("Transfer-Encoding: chunked\r\n", chunked) + hidden, "200 200"},
		"a body in pieces":           {like("Transfer-Encoding: chunked\r\n", "1\r\n{\r\n"+fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(goodLike)-1, goodLike[1:])), "200"},
		"both framings":              {like(length+"Transfer-Encoding: chunked\r\n", chunked) + hidden, "200 close"},
		"two lengths":                {like(length+"Content-Length: 0\r\n", goodLike) + hidden, "400 close"},
		"two equal lengths":          {like(length+length, goodLike) + hidden, "400 close"},
		"a list of lengths":          {like("Content-Length: 34, 34\r\n", goodLike) + hidden, "400 close"},
		"a length with a sign":       {like("Content-Length: +34\r\n", goodLike) + hidden, "400 close"},
		"a space before the colon":   {like("Content-Length : 34\r\n", goodLike) + hidden, "400 close"},
		"no last chunk but a coding": {like("Transfer-Encoding: gzip, chunked\r\n", chunked) + hidden, "400 close"},
		"two codings":                {like("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n", chunked) + hidden, "400 close"},
		"a coding in HTTP/1.0":       {strings.Replace(like("Transfer-Encoding: chunked\r\n", chunked), "1.1", "1.0", 1) + hidden, "400 close"},
		"a chunk's size is none":     {like("Transfer-Encoding: chunked\r\n", "zz\r\n"+goodLike+"\r\n0\r\n\r\n") + hidden, "400 close"},
		"no host":                    {"GET /healthz HTTP/1.1\r\n\r\n" + hidden, "400 close"},
		"two hosts":                  {"GET /healthz HTTP/1.1\r\nHost: x\r\nHost: y\r\n\r\n" + hidden, "400 close"},
		"a header without a name":    {"GET /healthz HTTP/1.1\r\nHost: x\r\n: y\r\n\r\n" + hidden, "400 close"},
		"a NUL in a header":          {"GET /healthz HTTP/1.1\r\nHost: x\r\nA: \x00\r\n\r\n" + hidden, "400 close"},
		"no target":                  {"GET HTTP/1.1\r\nHost: x\r\n\r\n" + hidden, "400 close"},
		"a bad escape":               {"GET /v1/%zz HTTP/1.1\r\nHost: x\r\n\r\n" + hidden, "400 close"},
		"HTTP/2":                     {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "400 close"},
		"HTTP/1.0":                   {"GET /healthz HTTP/1.0\r\n\r\n" + hidden, "200 close"},
		"HTTP/1.0, kept alive":       {"GET /healthz HTTP/1.0\r\nConnection: keep-alive\r\n\r\n" + hidden, "200 200"},
		"close":                      {"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n" + hidden, "200 close"},
		"a body that nobody reads":   {"GET /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\n12345" + hidden, "200 200"},
		"an absolute target":         {"GET http://y/healthz HTTP/1.1\r\nHost: x\r\n\r\n", "200"},
		"the whole server":           {"OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n", "404"},
	} {
		wanted := len(strings.Fields(strings.TrimSuffix(c.want, " close")))
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, statuses(talk(t, addr, c.sent, wanted))) })
	}
	require.EqualValues(t, 1, f.counted(), "and all likes that were accepted were the same")
}

func TestServer_RefusalsAreProblems(t *testing.T) {
	f := newFixture(t)
	_, addr := serving(t, f.api, func(c *httpserver.ServerConfig) {
		c.ReadHeaderTimeout, c.ReadTimeout = 500*time.Millisecond, 500*time.Millisecond
	})
	head := "POST /v1/like HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + f.token(1, auth.User) + "\r\nContent-Length: 34\r\n\r\n"
	for _, c := range []struct {
		sent   string
		status int
		code   string
	}{
		{"nonsense\r\n\r\n", 400, "invalid"},
		{"GET /%zz HTTP/1.1\r\nHost: x\r\n\r\n", 400, "invalid"},
		{"GET / HTTP/1.1\r\nHost: x\r\nA: " + strings.Repeat("a", 20<<10) + "\r\n\r\n", 431, "header_too_large"},
		{head, 408, "body_timeout"},
		{head + "{", 408, "body_timeout"},
	} {
		got := talk(t, addr, c.sent, 1)
		require.Len(t, got, 1, "%.40q", c.sent)
		require.Equal(t, c.status, got[0].status)
		require.Equal(t, "application/problem+json", got[0].header.Get("Content-Type"))
		require.Contains(t, got[0].raw, `"error":"`+c.code+`"`)
		require.NotEmpty(t, got[0].header.Get("X-Request-Id"))
		require.NotEmpty(t, got[0].header.Get("Date"))
		require.Empty(t, got[0].header.Get("Server"))
		require.Equal(t, "close", got[0].header.Get("Connection"))
	}
	for _, silent := range []string{"", "POST /v1/like HTTP/1.1\r\nHost: x\r\n"} {
		require.Empty(t, talk(t, addr, silent, 1), "who sends no request gets no answer")
	}
	require.Zero(t, f.counted())
}

func TestServer_ABodyMayTakeLongerThanHeaders(t *testing.T) {
	f := newFixture(t)
	_, addr := serving(t, f.api, func(c *httpserver.ServerConfig) { c.ReadHeaderTimeout = 250 * time.Millisecond })
	c := dial(t, addr)
	_, err := fmt.Fprintf(c, "POST /v1/like HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
		f.token(1, auth.User), len(goodLike), goodLike[:1])
	require.NoError(t, err)
	require.NoError(t, c.SetReadDeadline(time.Now().Add(time.Second)))
	_, err = c.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded, "no answer in four times the time of headers")
	require.NoError(t, c.SetReadDeadline(time.Now().Add(10*time.Second)))
	_, err = io.WriteString(c, goodLike[1:])
	require.NoError(t, err)
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err)
	require.Equal(t, 200, resp.StatusCode)
	require.NoError(t, resp.Body.Close())
}

func TestServer_HeadAnd304HaveNoBody(t *testing.T) {
	f := newFixture(t)
	f.like("POST", 1, "1")
	_, addr := serving(t, f.api, func(*httpserver.ServerConfig) {})
	client := httpClient(t)
	for _, c := range []struct {
		method, tag string
		status      int
	}{{"HEAD", "", 200}, {"GET", `W/"1"`, 304}, {"OPTIONS", "", 405}} {
		req, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+addr+"/v1/count?item_id=1&item_type=post", http.NoBody)
		require.NoError(t, err)
		req.Header.Set("If-None-Match", c.tag)
		resp, err := client.Do(req)
		require.NoError(t, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, c.status, resp.StatusCode)
		switch c.status {
		case 200:
			require.Empty(t, body)
			require.Positive(t, resp.ContentLength)
			require.Equal(t, "application/json", resp.Header.Get("Content-Type"))
		case 304:
			require.Empty(t, body)
			require.Equal(t, `W/"1"`, resp.Header.Get("Etag"))
			require.Empty(t, resp.Header.Get("Content-Type"))
		default:
			require.Equal(t, "GET, HEAD", resp.Header.Get("Allow"))
		}
	}
}

func TestServer_ExpectIsAnsweredBeforeTheBody(t *testing.T) {
	f := newFixture(t)
	_, addr := serving(t, f.api, func(*httpserver.ServerConfig) {})
	c := dial(t, addr)
	_, err := fmt.Fprintf(c, "POST /v1/like HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n",
		f.token(1, auth.User), len(goodLike))
	require.NoError(t, err)
	r := bufio.NewReader(c)
	resp, err := http.ReadResponse(r, nil)
	require.NoError(t, err)
	require.Equal(t, 100, resp.StatusCode)
	require.NoError(t, resp.Body.Close())
	_, err = io.WriteString(c, goodLike)
	require.NoError(t, err)
	resp, err = http.ReadResponse(r, nil)
	require.NoError(t, err)
	require.Equal(t, 200, resp.StatusCode)
	require.NoError(t, resp.Body.Close())
}

// TestServer_HandlersKeepWhatTheyWereGiven: the texts of a request stay as they were
// when its buffers are used by the next one.
func TestServer_HandlersKeepWhatTheyWereGiven(t *testing.T) {
	type kept struct {
		path, query, host, remote, method string
		values                            []string
	}
	var all []kept
	_, addr := serving(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		all = append(all, kept{r.URL.Path, r.URL.RawQuery, r.Host, r.RemoteAddr, r.Method, r.Header["X-List"]})
		w.WriteHeader(http.StatusNoContent)
	}), func(*httpserver.ServerConfig) {})
	c := dial(t, addr)
	r := bufio.NewReader(c)
	for i := range 3 {
		_, err := fmt.Fprintf(c, "PATCH /p%d?q=%d HTTP/1.1\r\nHost: h%d\r\nx-list: a%d\r\nX-LIST: b%d\r\n\r\n", i, i, i, i, i)
		require.NoError(t, err)
		resp, err := http.ReadResponse(r, nil)
		require.NoError(t, err)
		require.Equal(t, 204, resp.StatusCode)
		require.NoError(t, resp.Body.Close())
	}
	for i, k := range all {
		require.Equal(t, kept{
			fmt.Sprintf("/p%d", i), fmt.Sprintf("q=%d", i), fmt.Sprintf("h%d", i), c.LocalAddr().String(), "PATCH",
			[]string{fmt.Sprintf("a%d", i), fmt.Sprintf("b%d", i)},
		}, k)
	}
}

func TestServer_APanicEndsTheConnectionAndNothingElse(t *testing.T) {
	_, addr := serving(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "half an answer")
		if r.URL.Path == "/abort" {
			panic(http.ErrAbortHandler)
		}
		panic("a defect")
	}), func(*httpserver.ServerConfig) {})
	for _, path := range []string{"/abort", "/defect", "/abort"} {
		require.Empty(t, talk(t, addr, "GET "+path+" HTTP/1.1\r\nHost: x\r\n\r\n", 1))
	}
}

func TestServer_StopsBeforeItServes(t *testing.T) {
	s, err := httpserver.NewServer(http.NotFoundHandler(), serverLimits(), newFixture(t).api.cfg.Logger)
	require.NoError(t, err)
	require.NoError(t, s.Shutdown(t.Context()))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, s.Serve(l))
	_, err = net.Dial("tcp", l.Addr().String())
	require.Error(t, err)
}
