package app

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/erase"
	"likectl/pkg/httpapi"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
)

// receipts adds signed receipts to erasures. The secret must be loaded.
func (t *Tier) receipts(cfg config.Config, of erase.Store) (*erase.Local, error) {
	return erase.NewLocal(of, erase.ReceiptConfig{
		Secret: t.Secret, Store: string(t.stores.Engine), LogRetention: cfg.Erase.LogRetention, BackupRetention: cfg.Erase.BackupRetention,
		Cassandra: cfg.Needs().Registers && !cfg.Embedded,
	})
}

// Erasures gives a command access to erasures, directly or through a server.
type Erasures struct {
	erase.Registry
	// Name briefly describes the store or server.
	Name string
	IDs  ids.Codec
	// Close releases the store or the connection.
	Close func(context.Context) error
}

// OpenErasures opens the store that the configuration names, or asks the running
// server at a URL.
func OpenErasures(ctx context.Context, cfg config.Config, admin string) (*Erasures, error) {
	in, err := OpenInstallation(ctx, cfg, admin)
	if err != nil {
		return nil, err
	}
	e := &Erasures{Name: in.Name, Close: in.Close}
	if e.Registry, err = in.Registry(ctx); err == nil {
		e.IDs, err = in.IDs(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, in.Close(context.WithoutCancel(ctx)))
	}
	return e, nil
}

// requireSecret loads the secret and checks that the store's instances use it. It never creates one.
func (t *Tier) requireSecret(ctx context.Context, cfg config.Config) error {
	if t.shared == nil {
		return nil // an embedded store has already loaded its secret
	}
	secret, err := datadir.LoadSecret(cfg.Data)
	if errors.Is(err, fs.ErrNotExist) {
		return cli.Usagef("receipts are signed with the secret of the instances on %s: %w", t.Backend, err)
	}
	if err != nil {
		return err
	}
	err = t.shared.ClaimSecret(ctx, datadir.Fingerprint(secret), false)
	if errors.Is(err, postgres.ErrOtherSecret) {
		return cli.Usagef("%s: %w than %s, so receipts would fail verification; set --data to the data folder of an instance",
			t.Backend, err, datadir.SecretIn(cfg.Data))
	}
	t.Secret = secret
	return err
}

// eraseFunc returns the API's way to erase a user, or nil unless erase.api is set.
func (s *stack) eraseFunc() httpapi.EraseFunc {
	if !s.cfg.Erase.API {
		return nil
	}
	registry := s.erasuresWithSpool()
	return func(ctx context.Context, user likes.UserID) (erase.Receipt, error) {
		err := registry.BeginErase(ctx, []likes.UserID{user}, 0)
		select { // the erasure may be recorded despite an error
		case s.erasureBegun <- struct{}{}:
		default:
		}
		if errors.Is(err, likes.ErrUnavailable) {
			err = likes.Errorf(likes.ErrUncertain, "begin an erasure: %w", err)
		}
		if err != nil {
			return erase.Receipt{}, err
		}
		receipt, err := registry.Receipt(ctx, user)
		if err != nil { // whatever the cause, the erasure is recorded
			err = likes.ErrNotYet
		}
		return receipt, err
	}
}

// erasuresWithSpool returns the erasures, which also clear this instance's spool if it has one.
func (s *stack) erasuresWithSpool() erase.Registry {
	if waiting := s.tier.stores.Spool; waiting != nil {
		return spool.Erasures{Registry: s.erasures, Spool: waiting}
	}
	return s.erasures
}

// resumeEvery is the retry interval while the store is down.
const resumeEvery = 10 * time.Second

// finishErasures runs all unfinished erasures, and waits out outages. Instances that do so
// at the same time share the work.
func (s *stack) finishErasures(ctx context.Context, erasures erase.Store) {
	resume := func() (erase.Summary, error) {
		return erase.Resume(ctx, erasures, s.cfg.Erase.MaxRate, func(_ likes.UserID, e store.Erasure) error {
			s.log.Info("finished an erasure", "user_hash", e.User.String(), "merged", e.Merged)
			return nil
		})
	}
	sum, err := resume()
	for retry.Temporary(err) && retry.Sleep(ctx, resumeEvery) == nil {
		sum, err = resume()
	}
	switch {
	case err != nil && ctx.Err() == nil:
		s.log.Error("some erasures are unfinished; writes for their users are refused; `likectl erase resume` finishes them", "error", err)
	case sum.Users > 0:
		s.log.Info("no erasure is left unfinished", "users", sum.Users, "rows", sum.Rows())
	}
}

// resumeErasures finishes erasures in the background: interrupted ones at startup, and then
// each one that the API begins.
func (s *stack) resumeErasures(ctx context.Context) {
	for ctx.Err() == nil {
		s.finishErasures(ctx, s.erasures)
		select {
		case <-s.erasureBegun:
		case <-ctx.Done():
		}
	}
}

// checkedErasures refuses to begin an erasure or a merge that this process could not complete.
type checkedErasures struct {
	erase.Store
	t         *Tier
	migrating bool
}

var errMergeInMigration = refusef("users cannot be merged during a migration; nothing was changed; finish it or roll it back first")

// BeginErase implements [erase.Store].
func (e checkedErasures) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	err := e.t.checkRegions(ctx, false) // a region may have joined since this server started
	switch {
	case err != nil || into == 0:
	case e.migrating:
		err = errMergeInMigration
	default:
		err = e.t.prepareUserMerge(ctx)
	}
	if err != nil {
		return err
	}
	return e.Store.BeginErase(ctx, users, into)
}

// prepareUserMerge waits for the spools. With a log, the merge is announced first and waits afterwards.
func (t *Tier) prepareUserMerge(ctx context.Context) error {
	if err := t.checkUpstream(ctx); err != nil || t.cfg.Needs().Log {
		return err
	}
	if err := t.localBarrier(ctx); err != nil {
		return err
	}
	return awaitStages(ctx, t.upstream(true))
}

// migratingErasures routes erasures during a migration. While edges are in two stores it uses tier 4's steps, which
// erase from both.
type migratingErasures struct {
	erase.Store
	h *host
}

// BeginErase implements [erase.Store].
func (e migratingErasures) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if r := e.h.record(); into != 0 && r.Active() {
		return errMergeInMigration
	}
	return e.Store.BeginErase(ctx, users, into)
}

// StepErase implements [erase.Store].
func (e migratingErasures) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	s, err := e.both()
	if err != nil {
		return store.Erasure{}, err
	}
	return s.StepErase(ctx, user, limit)
}

// Remains implements [erase.Store].
func (e migratingErasures) Remains(ctx context.Context, user likes.UserID) (store.Remains, error) {
	s, err := e.both()
	if err != nil {
		return store.Remains{}, err
	}
	return s.Remains(ctx, user)
}

func (e migratingErasures) both() (erase.Store, error) {
	if r := e.h.record(); !r.BothOpen() || !r.Copies() || r.Exclusive() {
		return e.Store, nil
	}
	if t := e.h.striped.Load(); t != nil {
		return t.Erasures, nil
	}
	return nil, likes.Errorf(likes.ErrUnavailable, "this instance has not opened both tiers of the migration yet; the erasure goes on when it has")
}
