package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// lostIDs returns the check for lost text ids. It uses the recorded kinds of ids, which a command need not be given. Only the
// home region checks them, because another region may receive a like before its ids.
func (a *Assembly) lostIDs(ctx context.Context) (reconcile.LostIDs, error) {
	if !a.Stores.Regions.IsHome() {
		return reconcile.LostIDs{}, nil
	}
	p, err := settings.Read(ctx, a.Databases.Tables()[0])
	return reconcile.LostIDs{Text: p.IDs, Names: a.Stores.All.Names}, err
}

// ScanIDs implements [reconcile.IDScan].
func (a *Assembly) ScanIDs(ctx context.Context) (reconcile.LostIDs, store.Walker, error) {
	lost, err := a.lostIDs(ctx)
	return lost, a.Tier.Walker, err
}

// idSample is how many likes doctor checks in each database. Keys are hashes, so the first ones are of any age.
// From largeStore likes on, each may cost a disk read, and it checks only idSampleOnDisk.
const idSample, idSampleOnDisk, largeStore = 100_000, 2000, 1_000_000

func idSampleOf(ctx context.Context, db peeked) int64 {
	edges, _ := db.Tables().Estimate(ctx, tables.Edges) // the scan reports a failure
	if edges >= largeStore {
		return idSampleOnDisk
	}
	return idSample
}

var errSampled = errors.New("the sample is complete")

// DiagnoseIDs looks for likes without a text id in the SQL databases. Other checks report a store that cannot be opened.
func DiagnoseIDs(ctx context.Context, cfg config.Config) (findings []doctor.Finding) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_ = peek(ctx, cfg, func(_ migrate.Registry, all []peeked) error {
		p, err := settings.Read(ctx, all[0].Tables())
		if err == nil && p.IDs.Any() && !config.NeedsOf(p.Tier).Registers {
			findings = append(findings, sampleIDs(ctx, p.IDs, all))
		}
		return err
	})
	return findings
}

// sampleIDs checks the first likes of each database for lost text ids.
func sampleIDs(ctx context.Context, text ids.Text, all []peeked) doctor.Finding {
	check := reconcile.LostIDs{Text: text, Names: func(ctx context.Context, keys []int64) (entries []ids.Entry, _ error) {
		for _, db := range all { // text ids may be spread by slot
			some, err := db.Names(ctx, keys)
			if err != nil {
				return nil, err
			}
			entries = append(entries, some...)
		}
		return entries, nil
	}}

	var lost, checked int64
	scope := ""
	for _, db := range all {
		limit := checked + idSampleOf(ctx, db)
		n, err := check.Scan(ctx, db, func(_ context.Context, n int) error {
			checked += int64(n)
			if checked >= limit {
				return errSampled
			}
			return nil
		})
		lost += n
		if errors.Is(err, errSampled) {
			scope = " in a sample; `likectl reconcile --dry-run` checks all"
		} else if err != nil {
			return doctor.Finding{Check: "text ids", State: doctor.Warn, Found: err.Error(), Means: "they were not checked", Do: "run `likectl reconcile --dry-run`"}
		}
	}

	found := fmt.Sprintf("lost for %d of %d likes%s", lost, checked, scope)
	if lost == 0 {
		return doctor.Finding{Check: "text ids", State: doctor.OK, Found: found, Means: "each of them has its user and its item"}
	}
	return doctor.Finding{Check: "text ids", State: doctor.Warn, Found: found, Means: "their items count 0, or their users do not see them", Do: reconcile.LostIDsAdvice}
}
