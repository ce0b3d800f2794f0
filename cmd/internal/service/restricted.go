package service

import (
	"context"
	"time"

	"likectl/migrate"
	"likectl/pkg/access/visibility"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
)

// DiagnoseRestrictions warns if the servers cannot list all restricted items. Other checks report a store that cannot be read.
func DiagnoseRestrictions(ctx context.Context, cfg config.Config) (findings []doctor.Finding) {
	if cfg.Postgres.DSN == "" || !cfg.Needs().Cache {
		return nil
	}
	cfg.Postgres.StatementTimeout = 30 * time.Second // a list of this size can outlast a request's timeout
	ctx, cancel := context.WithTimeout(ctx, cfg.Postgres.StatementTimeout)
	defer cancel()
	_ = peek(ctx, cfg, func(_ migrate.Registry, all []peeked) error {
		if !mayOverflow(ctx, all) {
			return nil
		}
		full, err := restrictionsOverflow(ctx, all)
		if full {
			findings = append(findings, doctor.Finding{
				Check: "restricted items",
				State: doctor.Warn,
				Found: "more than a million items are private, deleted or otherwise restricted, or affected by blocks",
				Means: "while Postgres is down and has no replica, only cached items can be read or liked; no like is lost",
				Do:    "give each database a replica_dsn",
			})
		}
		return err
	})
	return findings
}

// mayOverflow reports whether the estimated row counts could exceed [visibility.MaxListed]. This spares smaller stores the
// listing. Rows count twice, because a block names two users.
func mayOverflow(ctx context.Context, all []peeked) bool {
	var rows int64
	for _, db := range all {
		for _, t := range []*tables.Table{tables.Items, tables.Blocks, tables.ItemBlocks} {
			n, _ := db.Tables().Estimate(ctx, t)
			rows += n
		}
	}
	return 2*rows > visibility.MaxListed
}

// restrictionsOverflow lists the restrictions of all databases, and reports whether they exceed [visibility.MaxListed].
func restrictionsOverflow(ctx context.Context, all []peeked) (bool, error) {
	room := visibility.MaxListed
	for _, db := range all {
		list, err := db.(*postgres.Store).RestrictedPart(ctx, nil, room) //nolint:forcetypeassert // the caller has a DSN
		if list == nil {
			return err == nil, err
		}
		room -= len(list.Items) + len(list.Owned) + len(list.Users) + len(list.Barred)
	}
	return false, nil
}
