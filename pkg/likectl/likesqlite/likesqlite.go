// Package likesqlite gives [inprocess.Open] an SQLite database.
package likesqlite

import (
	"context"
	"log/slog"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/internal/backend"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlite"
)

// Folder names a data folder, as --data does. It holds the SQLite file and the secret. Opening it creates both and
// updates the schema. Only one process at a time can open a folder.
func Folder(path string) inprocess.Database {
	return func(ctx context.Context, opened *lifecycle.Stack, log *slog.Logger) (b backend.Backend, err error) {
		if err := datadir.CheckSecret(path, nil); err != nil {
			return b, err
		}
		if err := sqlite.CheckFolder(ctx, path); err != nil {
			return b, err
		}
		datadir.WarnOfLostSecret(path, log)
		dir, err := datadir.Open(path)
		if err != nil {
			return b, err
		}
		opened.Push("data folder", func(context.Context) error { return dir.Close() })
		db, err := sqlite.OpenFolder(ctx, dir, sqlite.Open)
		if err != nil {
			return b, err
		}
		opened.Push("sqlite", func(context.Context) error { return db.Close() })
		id, err := datadir.Identity(ctx, db.Tables())
		if err != nil {
			return b, err
		}
		if err := datadir.ServedEmbedded(path, id, dir.Secret()).Record(path); err != nil {
			return b, err
		}
		return backend.Backend{Store: db, Engine: "sqlite", Secret: dir.Secret(), Folder: dir.Path()}, nil
	}
}
