package service

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"likectl/pkg/base/retry"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
)

// LoadSecret loads the secret from the data folder, or creates it there. It fails if the other instances use a different
// secret, unless that is auth.second_secret. If adopt is true, it registers this secret for all instances instead.
// If the database is down, the comparison is made once the database responds.
func (a *Assembly) LoadSecret(ctx context.Context, adopt bool) error {
	if a.onSQLite() { // an embedded store has already loaded its secret
		a.retireSecret()
		return nil
	}

	_, err := datadir.LoadSecret(a.Config.Data)
	missing := errors.Is(err, fs.ErrNotExist)
	if missing && a.Config.Auth.Second() != nil {
		return usageerr.Errorf("auth.second_secret is set, but the first secret is neither in LIKECTL_SECRET nor in %s, and no other instance "+
			"would know a new one; nothing was changed; set LIKECTL_SECRET to the secret that signs tokens", datadir.SecretIn(a.Config.Data))
	}
	if missing && !a.Stores.Answered() {
		return likes.Errorf(likes.ErrUnavailable, "%s does not respond, and there is no secret in %s: a new one might differ from that of the other instances; nothing was "+
			"served; set LIKECTL_SECRET to theirs, copy the file from a running instance, or start this one when the database is back",
			a.Backend, datadir.SecretIn(a.Config.Data))
	}
	if a.Secret, err = datadir.Secret(a.Config.Data); err != nil {
		return err
	}
	if missing {
		a.log.Warn("made a new secret; instances on the same database need a copy of it, or the same in LIKECTL_SECRET", "file", datadir.SecretIn(a.Config.Data))
	}

	second := ""
	if secret := a.Config.Auth.Second(); secret != nil {
		second = datadir.Fingerprint(secret)
	}
	return a.Tier.WhenAnswered(ctx, func(ctx context.Context) error {
		register := func() error { return a.shared.RegisterSecrets(ctx, datadir.Fingerprint(a.Secret), second, adopt) }
		err := a.checkSecret(ctx, register, "each would refuse the other's tokens; nothing was changed; set LIKECTL_SECRET to their secret, or "+
			"copy the file from a running instance; to rotate the secret, set auth.second_secret to theirs; "+
			"or, to invalidate all tokens, start this one with --adopt-secret and give the others a copy; "+
			"if the data folder does not outlast a restart, first set LIKECTL_SECRET to the output of `openssl rand -hex 32`")
		if err == nil {
			a.retireSecret()
		} else if missing && errors.Is(err, postgres.ErrOtherSecret) {
			_ = os.Remove(datadir.SecretIn(a.Config.Data)) // it was just made, and has signed nothing
		}
		return err
	})
}

// retireSecret puts the data folder's secret aside once LIKECTL_SECRET has replaced it, and a rotation has ended.
func (a *Assembly) retireSecret() {
	const replaced = "LIKECTL_SECRET differs from the secret in the data folder, whose tokens are no longer accepted; "
	retired, err := datadir.RetireSecret(a.Config.Data, a.Secret, a.Config.Auth.Second())
	if err != nil {
		a.log.Warn(replaced+"remove that file, or a start without the variable may accept them again", "error", err)
	} else if retired != "" {
		a.log.Warn(replaced+"the file was renamed, and is needed only to verify earlier receipts", "file", retired)
	}
}

func (a *Assembly) checkSecret(ctx context.Context, claim func() error, advice string) error {
	err := retry.Do(ctx, claim) // a database is often slow while many instances start
	if errors.Is(err, postgres.ErrOtherSecret) {
		return usageerr.Errorf("%s: %w than %s, so %s", a.Backend, err, datadir.SecretSource(a.Config.Data), advice)
	}
	return err
}

// RequireSecret loads the secret and checks that the store's instances use it. It never creates one.
func (a *Assembly) RequireSecret(ctx context.Context) error {
	if a.onSQLite() {
		return nil // an embedded store has already loaded its secret
	}
	secret, err := datadir.LoadSecret(a.Config.Data)
	if errors.Is(err, fs.ErrNotExist) {
		return usageerr.Errorf("receipts are signed with the secret of the instances on %s: %w", a.Backend, err)
	}
	if err != nil {
		return err
	}
	a.Secret = secret
	claim := func() error { return a.shared.ClaimSecret(ctx, datadir.Fingerprint(secret), false) }
	return a.checkSecret(ctx, claim, "receipts would fail verification; set --data to the data folder of an instance, or LIKECTL_SECRET to its secret")
}
