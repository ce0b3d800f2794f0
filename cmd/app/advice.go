package app

import (
	"errors"
	"fmt"

	"likectl/cmd/cli"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// schemaUp returns the command that makes the schema for a configuration.
func schemaUp(cfg config.Config) string { return sides.Command("likectl schema up", cfg) }

// Unreached adds the effect on likes and a diagnostic command to a database connection error. A configuration mismatch
// becomes a usage error.
func Unreached(cfg config.Config, err error) error {
	if errors.Is(err, likes.ErrInvalid) {
		return cli.WithCode(cli.Usage, err)
	}
	if !errors.Is(err, likes.ErrUnavailable) {
		return err
	}
	key := "postgres.dsn"
	if len(cfg.Postgres.Clusters) > 0 {
		key = "postgres.clusters"
	}
	return fmt.Errorf("%w; no like is lost, and nothing was changed; check that the server is running, and check %s and the password (there, in "+
		"PGPASSWORD or ~/.pgpass): `%s`", err, key, sides.Command("likectl doctor", cfg))
}
