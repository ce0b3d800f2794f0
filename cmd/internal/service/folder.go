package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"likectl/cmd/internal/service/backlogs"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
)

// RecordFolder records in the data folder that it serves this store. A read-only folder is no reason not to serve.
func (a *Assembly) RecordFolder(ctx context.Context) {
	err := a.Tier.WhenAnswered(ctx, func(ctx context.Context) error {
		if err := a.identify(ctx); err != nil { // the database may have responded only just now
			return err
		}
		served := datadir.ServedEmbedded(a.Config.Data, a.Identity(), a.Secret)
		if !a.onSQLite() {
			served = datadir.Served{ID: a.Identity(), Postgres: fmt.Sprint(a.Stores.All)}
		}
		if err := served.Record(a.Config.Data); err != nil {
			a.log.Info("the data folder cannot record its store; name the store in each command", "error", err)
		}
		return nil
	})
	if err != nil {
		a.log.Warn("the store was not recorded in the data folder", "error", err)
	}
}

// RefuseLeftover keeps a command that opens no tier from the SQLite file of a folder that has gone on to serve Postgres.
// It admits a migrated file, which leads to the right store.
func RefuseLeftover(cfg config.Config) error {
	if migrate.CrossesStores(recordedFolder(cfg.Data).record.Route) {
		return nil
	}
	return refuseLeftover(cfg)
}

// recordedFolder knows only the folder's migration record.
func recordedFolder(data string) *Folder {
	text, _ := os.ReadFile(planner.RecordIn(data)) // it is missing before the first migration
	record, _ := migrate.Parse(text)
	return &Folder{record: record}
}

// ServedPostgres reports whether a data folder has traces of a service on Postgres.
func ServedPostgres(data string) bool {
	last, _ := datadir.LastServed(data) // opening the folder reports a damaged record
	if last.Postgres != "" || exists(HintIn(data)) {
		return true
	}
	if datadir.CheckDatabase(data) != nil { // opening the folder reports the loss
		return false
	}
	// Earlier releases left only the secret, and so does an operator who prepares another instance.
	return exists(datadir.SecretIn(data)) && !exists(datadir.DatabaseIn(data))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// FolderRefusal returns the error, if any, with which `likectl serve` would reject the data folder's SQLite file.
func FolderRefusal(cfg config.Config) error {
	if cfg.Postgres.DSN != "" {
		return nil
	}
	return cmp.Or(RefuseLeftover(cfg), checkNewStore(cfg, Options{Serve: true}), datadir.CheckSecret(cfg.Data, cfg.Auth.Second()))
}

// refuseLeftover fails if a configuration falls back to SQLite in a folder that has gone on to serve Postgres.
func refuseLeftover(cfg config.Config) error {
	if cfg.Embedded || cfg.Postgres.DSN != "" {
		return nil
	}
	last, err := datadir.LastServed(cfg.Data)
	if err != nil || last.Postgres == "" {
		return err
	}
	return usageerr.Errorf("the data folder %s last served %s, store %s, whose likes are not in the folder; nothing was changed; name that store with -c FILE, "+
		"--dsn or LIKECTL_POSTGRES_DSN, or its server with --admin URL; add --embedded if you mean SQLite in this folder", cfg.Data, last.Postgres, last.ID)
}

// checkLeftover runs after [Assembly.findSide], because a migrated SQLite file leads to the right store.
func (a *Assembly) checkLeftover(own config.Config) error {
	if !a.onSQLite() || a.Migration.Record.Active() {
		return nil
	}
	if err := refuseLeftover(own); err != nil {
		return err
	}
	last, err := datadir.LastServed(own.Data)
	if last.Postgres != "" {
		a.log.Warn("using the SQLite file of a data folder that last served another store", "other", last.Postgres)
	}
	return err
}

// checkSpoolOwner keeps the writes that were accepted for one store out of another.
func checkSpoolOwner(ctx context.Context, data, id string) error {
	last, err := datadir.LastServed(data)
	if err != nil || last.ID == "" || last.ID == id {
		return err
	}
	waiting, err := backlogs.InSpool(ctx, data)
	if err != nil || waiting == 0 {
		return err
	}
	return usageerr.Errorf("this is store %s, but the spool in %s has writes for store %s; they are kept; serve that store from this folder "+
		"until the spool is empty, or use another folder with --data; to apply them here instead, delete %s", id, data, last.ID, datadir.ServedIn(data))
}

// checkSpoolByAddress stands in for checkSpoolOwner while the first database is down, since the spool goes to the log at once.
func (a *Assembly) checkSpoolByAddress(ctx context.Context) error {
	last, err := datadir.LastServed(a.Config.Data)
	if err != nil || last.ID == "" || a.Identity() != "" {
		return err
	}
	if strings.HasSuffix(last.Postgres, a.shared.String()) { // databases may have been added
		return nil
	}
	waiting, err := backlogs.InSpool(ctx, a.Config.Data)
	if err != nil || waiting == 0 {
		return err
	}
	return likes.Errorf(likes.ErrUnavailable, "%v does not respond, and the spool in %s has writes for store %s, which had another address; "+
		"they are kept; start this server when the database is back, or use another folder with --data", a.shared, a.Config.Data, last.ID)
}
