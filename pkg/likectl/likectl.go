// Package likectl is the package for Go programs that use likectl. [New] returns a [Client] of a server. Package
// [likectl/pkg/likectl/inprocess] offers the same calls without a server, on the program's own database.
//
// Ids are strings. If the service has integer ids, pass their digits.
//
// A client acts for any user, so pass only user ids that your own sign-in has verified. A viewer is the user whose view a
// read returns; "" stands for a visitor who is signed out.
//
// Feeds and lists include the client's own likes and unlikes at every tier, so share one client. [Client.SetLikes] is the
// exception, because the server returns no version tokens for a batch.
//
// Calls are not retried. All are safe to repeat after any error, except views and shares without an event id.
package likectl

import (
	"cmp"
	"context"
	"net/http"
	"sync/atomic"

	"likectl/pkg/access/auth"
	"likectl/pkg/client"
	"likectl/pkg/likes"
)

// Options hold the credentials for [New]. Without Secret and Token, the secret comes from LIKECTL_SECRET.
type Options struct {
	// Secret is the content of the file named secret in the server's data folder.
	Secret []byte
	// Token is a service token. A client with only a token cannot sign tokens for users.
	Token string
	// Issuer and Audience are the server's auth.issuer and auth.audience, if you changed them.
	Issuer, Audience string
	// HTTP replaces the default client, which has up to 64 connections for reads and 64 for writes.
	HTTP *http.Client
}

// Client calls a likectl service. It is safe for concurrent use. A read times out after 10 seconds. A write may wait
// for its turn in a burst, and times out after 30 seconds.
type Client struct {
	service, public *client.Client
	signer          *auth.Authority // nil without a secret
	own             atomic.Pointer[ownToken]
	versions        *versions
}

// New returns a client of the server at url, such as http://127.0.0.1:8080. It sends no request, so your program can
// start during an outage.
func New(url string, o Options) (*Client, error) { return newClient(url, o, client.NewUntyped) }

// Dial is like [New], but fails if the server does not respond. Prefer New.
func Dial(ctx context.Context, url string, o Options) (*Client, error) {
	return newClient(url, o, func(cfg client.Config) (*client.Client, error) { return client.Open(ctx, cfg) })
}

func newClient(url string, o Options, open func(client.Config) (*client.Client, error)) (_ *Client, err error) {
	if len(o.Secret) == 0 && o.Token == "" {
		if o.Secret, err = auth.SecretFromEnv(); o.Secret == nil {
			return nil, cmp.Or(err, likes.Errorf(ErrInvalid, "likectl.Options needs the server's Secret or a service Token, unless LIKECTL_SECRET is set"))
		}
	}
	c := &Client{versions: new(versions)}
	if len(o.Secret) > 0 {
		a := auth.Default(o.Secret)
		a.Issuer, a.Audience, a.CacheSize = cmp.Or(o.Issuer, a.Issuer), cmp.Or(o.Audience, a.Audience), 1
		if c.signer, err = auth.New(a); err != nil {
			return nil, err
		}
	}
	cfg := client.Default(url, c.serviceToken)
	if cfg.HTTP = o.HTTP; o.Token != "" {
		cfg.Token = client.Static(o.Token)
	}
	if c.service, err = open(cfg); err != nil {
		return nil, classify(err)
	}
	c.public, err = c.service.As(0, nil)
	return c, err
}

// Close closes the client's idle connections.
func (c *Client) Close() { c.service.Close() }

// Item names something that can be liked, such as the post with the id 42.
type Item struct {
	Type string `json:"item_type"`
	ID   string `json:"item_id"`
}
