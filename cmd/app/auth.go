package app

import (
	"errors"

	"likectl/cmd/cli"
	"likectl/pkg/auth"
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// authConfig is the configuration of the tokens that the secret signs.
func authConfig(cfg config.Config, secret []byte, cache int) auth.Config {
	return auth.Config{
		Secret: secret, Issuer: cfg.Auth.Issuer, Audience: cfg.Auth.Audience, Leeway: cfg.Auth.Leeway, CacheSize: cache,
		TextUsers: cfg.IDs.Text().Users,
	}
}

// keySources returns auth.keys after checking their files. It runs before any store is opened, because exit code 2
// promises that nothing changed.
func keySources(cfg config.Config) ([]auth.Source, error) {
	sources, err := cfg.Auth.Sources()
	if err == nil {
		err = auth.CheckFiles(cfg.Auth.Issuer, sources)
	}
	if errors.Is(err, likes.ErrInvalid) {
		err = cli.WithCode(cli.Usage, err)
	}
	return sources, err
}
