package auth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/fileio"
)

const (
	// maxDocument is the maximum size of a key file or a JWKS response, in bytes. One key takes about 500 bytes.
	maxDocument = 256 << 10
	// fetchTimeout limits one JWKS request.
	fetchTimeout = 5 * time.Second
)

// feed holds the reload state of one source, and the keys that were last read from it successfully.
type feed struct {
	source *Source
	policy *policy
	pause  time.Duration
	wake   chan struct{} // requests a reload; capacity 1
	// failed is true if the last reload failed. lastProblem describes the problems of
	// that reload, and is kept so that they are not logged again.
	failed      atomic.Bool
	lastProblem string
	// keys are the active keys. loaded is set after the first successful read.
	keys   []*key
	loaded bool

	mu      sync.Mutex
	begun   time.Time     // start of the last reload
	reading chan struct{} // closed when the current reload ends; nil if there is none
}

// load reads the source's key file at startup. It fails if the file has no usable key.
func (f *feed) load() error {
	doc, err := fileio.ReadFile(f.source.File, maxDocument)
	keys, _, err := f.parse(doc, err)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return fmt.Errorf("key file %s: it holds no %s key for signatures", f.source.File, f.source.Alg)
	}
	f.keys, f.loaded = keys, true
	return nil
}

// read reads the source once.
func (f *feed) read(ctx context.Context) (keys []*key, bad []error, err error) {
	var doc []byte
	if f.source.URL != "" {
		doc, err = fetch(ctx, f.source.URL)
	} else {
		// Always read the whole file. That is cheap, and modification times are too coarse to trust.
		doc, err = fileio.ReadFile(f.source.File, maxDocument)
	}
	return f.parse(doc, err)
}

// parse parses the keys in doc. The err argument is the error, if any, from reading doc. If the source is a file, one
// bad key fails the whole call, since the operator can fix the file. If the source is a URL, bad keys are skipped and
// reported in the second result, so that the provider's other keys still take effect.
func (f *feed) parse(doc []byte, err error) (keys []*key, bad []error, _ error) {
	if err == nil {
		keys, bad, err = parseKeys(doc, f.source, f.policy)
	}
	switch {
	case f.source.URL != "" && err != nil:
		return nil, nil, fmt.Errorf("keys from %s: %w", f.source.URL, err)
	case err == nil && f.source.File != "":
		err = errors.Join(bad...)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("key file %s: %w", f.source.File, err)
	}
	return keys, bad, nil
}

// fetch downloads a JWKS. It does not follow redirects, which could lead to
// plain HTTP or into the private network. It keeps no connection, since fetches
// are minutes apart.
func fetch(ctx context.Context, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/jwk-set+json, application/json")
	client := http.Client{
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, ForceAttemptHTTP2: true, MaxResponseHeaderBytes: 64 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // a failed Close does not affect the data that was read
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("answered %s, want 200 and no redirect", resp.Status)
	}
	return fileio.ReadAll(resp.Body, maxDocument)
}

// requestReload requests a reload, unless one is already running. It returns a channel that
// is closed when the reload ends. It returns nil if the last reload was too recent,
// so that tokens with invented key ids cannot flood the provider with requests.
func (f *feed) requestReload(now time.Time) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reading != nil {
		return f.reading
	}
	if now.Sub(f.begun) < f.pause {
		return nil
	}
	f.begun, f.reading = now, make(chan struct{})
	f.wake <- struct{}{} // never blocks: the previous reload emptied the channel when it began
	return f.reading
}

// unreachable reports whether the source is a URL that has failed, or has not answered yet.
func (f *feed) unreachable() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.source.URL != "" && (f.failed.Load() || f.reading != nil)
}

// begin marks a reload as in progress, and consumes any pending request for
// one.
func (f *feed) begin() chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	select {
	case <-f.wake:
	default:
	}
	f.begun = time.Now()
	if f.reading == nil {
		f.reading = make(chan struct{})
	}
	return f.reading
}

// end wakes the callers that wait for the reload.
func (f *feed) end(reading chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reading = nil
	close(reading)
}

// Inspect reads a source once, as a server does. It returns the ids of the accepted keys, and the reason for each
// rejected key.
func (s *Source) Inspect(ctx context.Context) (ids []string, rejected []error, err error) {
	keys, rejected, err := (&feed{source: s, policy: newPolicy(s, 0, time.Now)}).read(ctx)
	return kids(keys), rejected, err
}
