package service

import (
	"context"
	"fmt"

	"likectl/cmd/internal/service/backends"
	"likectl/pkg/config"
)

func (a *Assembly) openPostgres(ctx context.Context) (err error) {
	a.Stores, a.Postgres, err = a.opener().Postgres(ctx, backends.PostgresUse{
		Side:     a.Migration.Side,
		AnyTopic: a.options.anyTopic || a.options.ClosedTopic != "",
		Starting: a.isServer() && !a.Databases.ForMigration,
		Readmit:  a.readmit,
	})
	if err != nil {
		return err
	}
	a.shared = a.Postgres[0]
	a.Migration.Registry = a.shared
	a.Backend = fmt.Sprint(a.Stores.All)
	return nil
}

// Unreached adds advice to a database connection error. The advice says that no like is lost, and which command diagnoses
// the problem. If err is caused by a wrong configuration, Unreached returns a usage error instead.
func Unreached(cfg config.Config, err error) error { return backends.Unreached(cfg, err) }
