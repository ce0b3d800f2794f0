// Package httpcall calls external HTTP services, which may be slow or broken.
//
// Each call is one JSON POST, with limits on time, concurrency and response size. During an outage, a circuit
// breaker makes calls fail immediately. It also keeps them from flooding the service as it recovers. Redirects are
// not followed, since they could leak the token and the request.
package httpcall

import (
	"errors"
	"net"
	"net/url"
	"strings"
	"time"

	"likectl/pkg/likes"
)

// Endpoint configures an external service. All fields except TokenFile are
// required.
type Endpoint struct {
	// URL must use https. Plain http is allowed only for a loopback address.
	URL string
	// TokenFile optionally holds a bearer token to send with each request.
	TokenFile string
	// Timeout limits a call, including time in the queue.
	Timeout time.Duration
	// MaxInFlight limits concurrent calls.
	MaxInFlight int
}

// Check returns ErrInvalid if a field is invalid. The message names the field. Check does no I/O.
func (e Endpoint) Check() error {
	switch err := CheckURL(e.URL); {
	case err != nil:
		return likes.Errorf(likes.ErrInvalid, "url: %w", err)
	case e.Timeout <= 0:
		return likes.Errorf(likes.ErrInvalid, "timeout: %v, want more than 0", e.Timeout)
	case e.MaxInFlight < 1:
		return likes.Errorf(likes.ErrInvalid, "max_in_flight: %d, want at least 1", e.MaxInFlight)
	}
	return nil
}

// CheckURL returns an error unless s is an https URL, or an http URL on this
// machine.
func CheckURL(s string) error {
	u, err := url.Parse(s)
	switch {
	case err != nil:
		return errors.Unwrap(err) // drop the URL, which may contain a secret
	case u.Host == "" || u.Opaque != "" || u.Fragment != "" || u.User != nil:
		return errors.New("want https://HOST/PATH without a password")
	case u.Scheme != "https" && (u.Scheme != "http" || !loopback(u.Hostname())):
		return errors.New("want https, except on this machine")
	}
	return nil
}

func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// maxToken is the maximum size of a token file, in bytes.
const maxToken = 8 << 10

// parseToken parses a bearer token, which must be a single word.
func parseToken(doc []byte) (string, error) {
	text := strings.TrimSpace(string(doc))
	if text == "" {
		return "", errors.New("it holds no token")
	}
	for i := range len(text) {
		if text[i] <= ' ' || text[i] > '~' {
			return "", errors.New("want one token of visible ASCII characters")
		}
	}
	return text, nil
}
