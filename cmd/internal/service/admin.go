package service

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
)

// adminTTL is the lifetime of a per-call token. It only needs to cover clock skew.
const adminTTL = time.Minute

// AdminClient returns a client for the admin listener at the given URL. The client signs its own tokens with the secret
// in the data folder. This grants no new access, because a user who can read the secret could also open the store.
func AdminClient(cfg config.Config, url string) (*adminapi.Client, error) {
	tokens, err := Minter(cfg)
	if err != nil {
		return nil, err
	}
	client, err := adminapi.NewClient(url, func() (string, error) { return tokens.Mint(1, auth.Admin, adminTTL) })
	if errors.Is(err, likes.ErrInvalid) {
		err = usageerr.Errorf("--admin: %w", err)
	}
	return client, err
}

// Minter returns an authority that signs tokens with the secret in the configured data folder.
func Minter(cfg config.Config) (*auth.Authority, error) {
	secret, err := datadir.LoadSecret(cfg.Data)
	if err != nil {
		return nil, err
	}
	return auth.New(AuthConfig(cfg, secret, 1))
}

// AuthConfig returns the settings for signing and verifying tokens with the given secret.
func AuthConfig(cfg config.Config, secret []byte, cache int) auth.Config {
	return auth.Config{
		Secret: secret, Issuer: cfg.Auth.Issuer, Audience: cfg.Auth.Audience, Leeway: cfg.Auth.Leeway, CacheSize: cache,
		TextUsers: cfg.IDs.Text().Users, SecondSecret: cfg.Auth.Second(),
	}
}

// Hot returns the n counters that receive the most writes on the server.
func (at Target) Hot(ctx context.Context, n int) ([]adminapi.HotItem, error) {
	client, err := AdminClient(at.Config, at.Admin)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.Hot(ctx, n)
}
