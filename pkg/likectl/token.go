package likectl

import (
	"context"
	"io"
	"net/http"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
)

// tokenTTL is the lifetime of the client's own tokens, and of those from [Client.TokenHandler].
const tokenTTL = 15 * time.Minute

// SignToken returns a token with which a browser or an app acts for one user. It needs [Options.Secret].
func (c *Client) SignToken(user string, ttl time.Duration) (string, error) {
	if c.signer == nil {
		return "", likes.Errorf(ErrInvalid, "signing a token needs likectl.Options.Secret")
	}
	return c.signer.MintText(user, auth.User, ttl)
}

// TokenHandler connects the like button to your sign-in. Name its address in the script's data-token-url. The function
// returns the id of a request's signed-in user, or "". The handler responds with a token for 15 minutes, or with 401.
func (c *Client) TokenHandler(userOf func(*http.Request) string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("X-Content-Type-Options", "nosniff") // or another site could load the token as a script
		user := userOf(r)
		if user == "" {
			http.Error(w, "nobody is signed in", http.StatusUnauthorized)
			return
		}
		token, err := c.SignToken(user, tokenTTL)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, token) // fails only if the client has disconnected
	})
}

type ownToken struct {
	text  string
	renew time.Time
}

// serviceToken returns the client's own token. It is reused, because the server caches verified tokens.
func (c *Client) serviceToken(context.Context) (string, error) {
	now := time.Now().Round(0) // tokens expire by the wall clock, which also runs while the machine sleeps
	if t := c.own.Load(); t != nil && now.Before(t.renew) {
		return t.text, nil
	}
	text, err := c.signer.Mint(1, auth.Service, tokenTTL)
	if err == nil {
		c.own.Store(&ownToken{text, now.Add(tokenTTL / 2)})
	}
	return text, err
}
