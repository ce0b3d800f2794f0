package service

import (
	"cmp"
	"context"
	"path/filepath"

	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/kafka/substitute"
	"likectl/pkg/store/sqlite"
)

// needsOwnFile reports whether the data folder must have its SQLite file. After a move to Postgres, that file may be deleted.
func needsOwnFile(cfg config.Config) bool {
	return cfg.Postgres.DSN == "" && !recordedFolder(cfg.Data).MovedToPostgres()
}

// CheckOwnFile fails if cfg selects a folder whose SQLite file is lost or exchanged.
func CheckOwnFile(ctx context.Context, cfg config.Config) error {
	if !needsOwnFile(cfg) {
		return nil
	}
	return sqlite.CheckFolder(ctx, cfg.Data)
}

// checkNewStore fails if a process would make an SQLite store where a database server seems to be meant.
func checkNewStore(cfg config.Config, o Options) error {
	switch {
	case !needsOwnFile(cfg):
		return nil
	case !o.Restore && datadir.CheckDatabase(cfg.Data) != nil:
		return nil //nolint:nilerr // opening the folder reports the loss
	case o.Serve:
		return cfg.CheckNewStore()
	default:
		return cfg.CheckNewStoreOfCommand()
	}
}

// followCleanedFolder returns the configuration of the Postgres to which a folder without an SQLite file has moved, or else own.
func followCleanedFolder(own config.Config, o Options) (config.Config, error) {
	if own.Postgres.DSN != "" || !own.Embedded || o.Restore || datadir.HasDatabase(own.Data) {
		return own, nil
	}
	f := recordedFolder(own.Data)
	if !f.MovedToPostgres() {
		return own, nil
	}
	return planner.MovedConfig(own, &f.record, o.Serve)
}

// leftLogOwner returns the store that has written the folder's log, if that store's database was lost.
func (a *Assembly) leftLogOwner() string {
	last, _ := datadir.LastServed(a.Config.Data) // opening the tier has read it
	if !a.onSQLite() || !hasLog(a.Config.Data) || last.ID == a.Identity() {
		return ""
	}
	return last.ID
}

// ClaimFolder records, in the data folder, an embedded store that a command has created, restored or given a new identity.
func (a *Assembly) ClaimFolder(ctx context.Context) error {
	if !a.onSQLite() {
		return nil
	}
	id, err := datadir.Identity(ctx, a.Databases.Tables()[0])
	if err != nil {
		return err
	}
	if err := checkSpoolOwner(ctx, a.Config.Data, id); err != nil {
		a.log.Warn("no server will start on this folder", "cause", err)
		return nil
	}
	return datadir.Claim(a.Config.Data, id)
}

// LostFiles returns the error, if any, with which a server would report a lost or exchanged file. It changes nothing.
func LostFiles(ctx context.Context, cfg config.Config) error {
	if !needsOwnFile(cfg) {
		return nil
	}
	return cmp.Or(sqlite.CheckFolder(ctx, cfg.Data), substitute.Check(filepath.Join(cfg.Data, logFolder)))
}
