//go:build !ackbeforecommit

package writepath

import (
	"context"

	"likectl/pkg/store"
)

func commit(ctx context.Context, db Store, c store.Commit, out []store.Written) error {
	return db.Commit(ctx, c, out)
}
