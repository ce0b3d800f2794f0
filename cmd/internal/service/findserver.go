package service

import (
	"path/filepath"

	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
)

// FindServer sets at.Admin to the server that runs on the data folder, and reports whether there is one. Settings that
// the configuration leaves at their defaults become the server's.
func (at *Target) FindServer() bool {
	cfg, defaults := &at.Config, config.Default()
	s, ok := datadir.Running(cfg.Data)
	if ok && cfg.Region != "" && cfg.Region != s.Region {
		s, ok = datadir.Running(filepath.Join(cfg.Data, "regions", cfg.Region))
	}
	if !ok {
		return false
	}
	adopt := func(setting *string, byDefault, found string) {
		if *setting == byDefault && found != "" {
			*setting = found
		}
	}
	adopt(&cfg.Listen, defaults.Listen, s.API)
	adopt(&cfg.Auth.Issuer, defaults.Auth.Issuer, s.Issuer)
	adopt(&cfg.Auth.Audience, defaults.Auth.Audience, s.Audience)
	at.Admin = "http://" + s.Admin
	return true
}

// PreferServer calls [Target.FindServer], unless the command names a store that it can open beside that server and that
// may be another one: a Postgres, or with --embedded an SQLite file that nobody has locked.
func (at *Target) PreferServer() {
	cfg := at.Config
	if cfg.Postgres.DSN != "" || len(cfg.Regions) > 0 && !cfg.Embedded {
		return
	}
	if !cfg.Embedded || datadir.Holder(cfg.Data) != 0 {
		at.FindServer()
	}
}
