package service

import (
	"context"
	"fmt"

	"likectl/cmd/internal/service/backends"
	"likectl/pkg/config"
)

func (t *Tier) openPostgres(ctx context.Context) (err error) {
	t.Stores, t.Postgres, err = t.opener().Postgres(ctx, backends.PostgresUse{
		Side:     t.Side,
		AnyTopic: t.options.anyTopic || t.options.ClosedTopic != "",
		Starting: t.isServer() && !t.Placed,
		Readmit:  t.readmit,
	})
	if err != nil {
		return err
	}
	t.shared = t.Postgres[0]
	t.Backend = fmt.Sprint(t.Stores.All)
	return nil
}

// Unreached adds advice to a database connection error. The advice says that no like is lost, and which command diagnoses
// the problem. If err is caused by a wrong configuration, Unreached returns a usage error instead.
func Unreached(cfg config.Config, err error) error { return backends.Unreached(cfg, err) }
