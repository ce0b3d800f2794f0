package service

import (
	"context"

	"likectl/cmd/internal/service/erasure"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Receipts returns a registry of erasures that issues signed receipts. The secret must be loaded.
func (a *Assembly) Receipts(cfg config.Config) (*erase.Local, error) {
	left := a.newRemains()
	return erase.NewLocal(a.Tier.Erasures, erase.ReceiptConfig{
		Secret: a.Secret, SecondSecret: cfg.Auth.Second(), Store: string(a.Stores.Engine),
		LogRetention: cfg.Erase.LogRetention, BackupRetention: cfg.Erase.BackupRetention,
		Cassandra: cfg.Needs().Registers && !cfg.Embedded, Regional: a.Config.Needs().Regions || a.Migration.Current().Regional, Copies: a.derived,
		Log: left.InLog, Remains: left.OfMigrations, OldFile: left.InLeftFile,
	})
}

func (a *Assembly) newRemains() *erasure.Remains {
	return &erasure.Remains{
		Config:       a.Config,
		Side:         a.Migration.Side,
		Peers:        &a.Regions.peers,
		Migration:    a.Migration.Current,
		HasFolderLog: func() bool { return hasLog(a.Config.Data) },
	}
}

// guardErasures adds what package tiers does not know of: migrations, and the derived copies.
func (a *Assembly) guardErasures(copies *erasure.Copies) {
	checked := checkedErasures{a.Tier.Erasures, a}
	a.Tier.Erasures = copies.Preparing(checked)
	a.Tier.LocalErasures = copies.Preparing(a.Tier.LocalErasures) // the home region has checked these
}

// checkedErasures refuses to begin an erasure or a merge that this process could not complete.
type checkedErasures struct {
	store.Eraser
	assembly *Assembly
}

// BeginErase implements [store.Eraser].
func (e checkedErasures) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	// A region may have joined since this server started.
	if err := e.assembly.Databases.CheckRegions(ctx, false); err != nil {
		return err
	}
	if into != 0 {
		if err := e.prepareMerge(ctx); err != nil {
			return err
		}
	}
	return e.Eraser.BeginErase(ctx, users, into)
}

func (e checkedErasures) prepareMerge(ctx context.Context) error {
	if e.assembly.Migration.Current().Active() {
		return usageerr.Errorf("users cannot be merged during a migration; nothing was changed; finish it or roll it back first")
	}
	if err := e.assembly.checkMergeRules(ctx); err != nil {
		return err
	}
	if err := e.assembly.backlogs.CheckUpstream(ctx); err != nil {
		return err
	}
	if e.assembly.Config.Needs().Log { // the merge waits for pending writes in a later step
		return nil
	}
	if err := e.assembly.backlogs.AwaitLocal(ctx); err != nil {
		return err
	}
	return e.assembly.backlogs.AwaitUpstream(ctx)
}

// StepErase implements [store.Eraser].
func (e checkedErasures) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	s, err := e.erasureStore()
	if err != nil {
		return store.Erasure{}, err
	}
	return s.StepErase(ctx, user, limit)
}

// Remains implements [store.Eraser].
func (e checkedErasures) Remains(ctx context.Context, user likes.UserID) (store.Remains, error) {
	s, err := e.erasureStore()
	if err != nil {
		return store.Remains{}, err
	}
	return s.Remains(ctx, user)
}

// erasureStore returns the store to erase from. During a migration between tiers 3 and 4, each tier has a copy of the edges. The
// result is then the store of tier 4, which erases from the two copies.
func (e checkedErasures) erasureStore() (store.Eraser, error) {
	if r := e.assembly.Migration.Current(); e.assembly.Migration.Side.Needs().Registers || !r.BothOpen() || !r.Copies() || r.Exclusive() {
		return e.Eraser, nil
	}
	if a := e.assembly.local.striped.Load(); a != nil {
		return a.Tier.Erasures, nil
	}
	return nil, likes.Errorf(likes.ErrUnavailable, "this instance has not opened both tiers of the migration yet; the erasure goes on when it has")
}
