package app

import (
	"context"
	"errors"
	"time"

	"likectl/cmd/cli"
	"likectl/pkg/adminapi"
	"likectl/pkg/auth"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/likes"
)

// adminTTL is the lifetime of a per-call token. It only needs to cover clock skew.
const adminTTL = time.Minute

// AdminClient returns a client of the admin listener at a URL. It signs its own tokens with the data
// folder's secret: a user who can read that file could also open the store.
func AdminClient(cfg config.Config, url string) (*adminapi.Client, error) {
	tokens, err := Minter(cfg)
	if err != nil {
		return nil, err
	}
	client, err := adminapi.NewClient(url, func() (string, error) { return tokens.Mint(1, auth.Admin, adminTTL) })
	if errors.Is(err, likes.ErrInvalid) {
		err = cli.Usagef("--admin: %w", err)
	}
	return client, err
}

// AskServer is like [AdminClient], but also fetches the server's item types, which may differ from this process's
// configuration.
func AskServer(ctx context.Context, cfg config.Config, url string) (*adminapi.Client, likes.ItemTypes, error) {
	client, err := AdminClient(cfg, url)
	if err != nil {
		return nil, likes.ItemTypes{}, err
	}
	types, err := client.ItemTypes(ctx)
	if err != nil {
		client.Close()
		return nil, likes.ItemTypes{}, err
	}
	return client, types, nil
}

// Minter returns a signer of tokens with the secret in the configured data folder.
func Minter(cfg config.Config) (*auth.Authority, error) {
	secret, err := datadir.LoadSecret(cfg.Data)
	if err != nil {
		return nil, err
	}
	return auth.New(authConfig(cfg, secret, 1))
}
