package httpcall

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"

	"likectl/pkg/base/fileio"
)

// Errors that are not failures of the service.
var (
	// ErrBusy: the call timed out in the queue and was not sent.
	ErrBusy = errors.New("too many concurrent calls")
	// ErrOpen: the circuit breaker is open, so the call was not sent.
	ErrOpen = errors.New("the circuit breaker is open after repeated failures")
	// ErrGone: the caller's context ended. It wraps the context's error.
	ErrGone = errors.New("the request has ended")
)

// Config configures the client of an external service. Only TokenRead is optional.
type Config struct {
	Endpoint

	// Name identifies the service in logs.
	Name string
	// MaxAnswer limits a response body, in bytes.
	MaxAnswer int64
	// After TripAfter consecutive failures, the circuit breaker opens for OpenFor. One trial call then tests for
	// recovery.
	TripAfter uint32
	OpenFor   time.Duration
	// TokenEvery is the reload interval of TokenFile. TokenRead is called after
	// each reload.
	TokenEvery time.Duration
	TokenRead  func(error)
	Log        *slog.Logger
}

const (
	// maxHeader limits a response's headers, in bytes.
	maxHeader = 16 << 10
	// idle is the timeout for idle connections.
	idle = 30 * time.Second
)

// Service is the client of an external service. It is safe for concurrent use.
type Service struct {
	cfg       Config
	client    *http.Client
	inFlight  chan struct{} // a semaphore with one token for each running request
	breaker   *gobreaker.CircuitBreaker[struct{}]
	tokenFile *fileio.Reloader       // may be nil
	token     atomic.Pointer[string] // the Authorization header, or nil
	last      atomic.Value           // the last failure, as text
}

// Open reads the token and returns a client, without contacting the service. It
// returns ErrInvalid for a bad field.
func Open(ctx context.Context, cfg Config) (*Service, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}

	cfg.Log = cfg.Log.With("service", cfg.Name)
	s := &Service{cfg: cfg, inFlight: make(chan struct{}, cfg.MaxInFlight)}
	s.client = &http.Client{
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, DisableCompression: true,
			MaxConnsPerHost: cfg.MaxInFlight, MaxIdleConnsPerHost: cfg.MaxInFlight, IdleConnTimeout: idle,
			TLSHandshakeTimeout: cfg.Timeout, MaxResponseHeaderBytes: maxHeader,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	s.breaker = gobreaker.NewCircuitBreaker[struct{}](gobreaker.Settings{
		Timeout:       cfg.OpenFor,
		ReadyToTrip:   func(c gobreaker.Counts) bool { return c.ConsecutiveFailures >= cfg.TripAfter },
		IsExcluded:    func(err error) bool { return errors.Is(err, ErrGone) },
		OnStateChange: s.changed,
	})

	if cfg.TokenFile != "" {
		var err error
		s.tokenFile, err = fileio.Reload(ctx, fileio.ReloadConfig{
			Name: "token_file", Path: cfg.TokenFile, MaxBytes: maxToken, Every: cfg.TokenEvery, Use: s.setToken, Read: cfg.TokenRead, Log: cfg.Log,
		})
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// changed logs when the breaker opens and closes, but not each failed probe.
func (s *Service) changed(_ string, from, to gobreaker.State) {
	switch {
	case from == gobreaker.StateClosed:
		s.cfg.Log.Warn("an external service is failing; its circuit breaker is open", "every", s.cfg.OpenFor, "error", s.last.Load())
	case to == gobreaker.StateClosed:
		s.cfg.Log.Info("an external service has recovered")
	}
}

func (s *Service) setToken(doc []byte) error {
	token, err := parseToken(doc)
	if err != nil {
		return err
	}
	header := "Bearer " + token
	s.token.Store(&header)
	return nil
}

// Close closes idle connections. It does nothing on a nil Service.
func (s *Service) Close() {
	if s != nil {
		s.tokenFile.Close()
		s.client.CloseIdleConnections()
	}
}

// Ask posts the question as JSON, decodes the response into answer, and calls check to validate it. Any error
// other than ErrBusy, ErrOpen and ErrGone counts as a failure of the service, including an error from check. After
// an error, the contents of answer are undefined.
func (s *Service) Ask(parent context.Context, question, answer any, check func() error) error {
	ctx, cancel := context.WithTimeout(parent, s.cfg.Timeout)
	defer cancel()

	select {
	case s.inFlight <- struct{}{}:
		defer func() { <-s.inFlight }()
	case <-ctx.Done():
		if parent.Err() != nil {
			return gone(parent)
		}
		return fmt.Errorf("%w: all %d are in use", ErrBusy, s.cfg.MaxInFlight)
	}

	_, err := s.breaker.Execute(func() (struct{}, error) {
		err := s.post(ctx, question, answer)
		if err == nil {
			err = check()
		}
		switch {
		case err == nil:
		case parent.Err() != nil:
			err = gone(parent)
		default:
			s.last.Store(err.Error())
		}
		return struct{}{}, err
	})
	if errors.Is(err, gobreaker.ErrOpenState) || errors.Is(err, gobreaker.ErrTooManyRequests) {
		return ErrOpen
	}
	return err
}

func gone(parent context.Context) error { return fmt.Errorf("%w: %w", ErrGone, parent.Err()) }

func (s *Service) post(ctx context.Context, question, answer any) error {
	body, err := json.Marshal(question)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.cfg.URL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header["Content-Type"] = []string{"application/json"}
	if token := s.token.Load(); token != nil {
		req.Header["Authorization"] = []string{*token}
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // an error from closing a response body loses no data
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("it returned %s, want 200", resp.Status)
	}
	body, err = fileio.ReadAll(resp.Body, s.cfg.MaxAnswer)
	if err == nil {
		err = json.Unmarshal(body, answer)
	}
	if err != nil {
		return fmt.Errorf("read its response: %w", err)
	}
	return nil
}
