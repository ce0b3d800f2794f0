package derived

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// eraseRecentKeys needs only the first database, which has the blocks, follows and erasures. Every region has removed the
// user's rows by now, so no promotion needs their keys.
func (r *Region) eraseRecentKeys(ctx context.Context, user likes.UserID) error {
	if db, ok := r.Databases[0].Tables().(tables.Recent); ok {
		return db.EraseKeys(ctx, user)
	}
	return nil
}
