package erasure

import (
	"context"
	"fmt"

	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlite"
)

// InLeftFile describes the SQLite file in the data folder of a service on Postgres, if that file has rows or the text id of a user.
// Otherwise it returns "". It does not matter how the service has moved.
func (s *Remains) InLeftFile(ctx context.Context, user likes.UserID) string {
	r := s.Migration()
	isMoving := r.Exists() && r.BothOpen() && r.Exclusive()
	reachedByErasures := s.Side.Embedded || isMoving
	if reachedByErasures || !datadir.HasDatabase(s.Config.Data) {
		return ""
	}

	path := datadir.DatabaseIn(s.Config.Data)
	found := false
	err := sqlite.View(ctx, path, func(db *sqlite.Store) error {
		rows, err := db.Remains(ctx, user)
		if err != nil {
			return err
		}
		names, err := db.Names(ctx, []int64{int64(user)})
		found = rows.Any() || len(names) > 0
		return err
	})

	const advice = "the service is on Postgres, so stop the server and delete likes.db* there"
	switch {
	case err != nil:
		return fmt.Sprintf("%s may still have the user, and cannot be read (%v); %s", path, err, advice)
	case found:
		return fmt.Sprintf("%s still has the user; %s", path, advice)
	default:
		return ""
	}
}
