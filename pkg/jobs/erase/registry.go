package erase

import (
	"context"
	"fmt"
	"strings"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Registry manages a store's erasures and receipts. [Local] implements it by using the store directly. The admin client
// implements it by calling a running server.
type Registry interface {
	store.Eraser
	// Receipt returns the receipt for a user's erasure. It returns ErrNotFound if no erasure has begun, and ErrNotYet
	// if the erasure is not finished, or if a derived copy still names the user after a wait.
	Receipt(ctx context.Context, user likes.UserID) (Receipt, error)
	// Verify checks that the user is erased. It reports remaining rows, a missing or unfinished record, and any
	// mismatch with r, which may be nil.
	Verify(ctx context.Context, user likes.UserID, r *Receipt) ([]Finding, error)
}

// Finding is a problem found by verification.
type Finding struct {
	// What is the category: record, unfinished, edges, tombstones, relations, copies, file, signature or receipt.
	What string `json:"what"`
	// Text describes the problem.
	Text string `json:"text"`
}

// Local is a [Registry] that uses a store directly.
type Local struct {
	store.Eraser
	signer *signer
}

var _ Registry = (*Local)(nil)

// NewLocal returns a registry for the store. It returns ErrInvalid for a bad configuration.
func NewLocal(s store.Eraser, c ReceiptConfig) (*Local, error) {
	signer, err := newSigner(c)
	if err != nil {
		return nil, err
	}
	return &Local{s, signer}, nil
}

// Receipt implements [Registry].
func (l *Local) Receipt(ctx context.Context, user likes.UserID) (Receipt, error) {
	e, begun, err := l.record(ctx, user)
	switch {
	case err != nil:
		return Receipt{}, fmt.Errorf("read an erasure: %w", err)
	case !begun:
		return Receipt{}, likes.Errorf(likes.ErrNotFound, "no erasure of this user has begun")
	case e.Finished.IsZero():
		return Receipt{}, likes.Errorf(likes.ErrNotYet, "the erasure of user %v is not finished", e.User)
	}
	if err := l.eraseCopies(ctx, user); err != nil {
		return Receipt{}, likes.Errorf(likes.ErrNotYet, "a copy may still name user %v: %w", e.User, err)
	}
	var log LogLifetime
	if l.signer.config.Log != nil {
		log = l.signer.config.Log(ctx)
	}
	if l.oldFile(ctx, user) != "" {
		log.Remains = strings.Trim(log.Remains+"; the user's rows in an old SQLite file in the data folder, until it is deleted", "; ")
	}
	return l.signer.receipt(e, log), nil
}

func (l *Local) oldFile(ctx context.Context, user likes.UserID) string {
	if l.signer.config.OldFile == nil {
		return ""
	}
	return l.signer.config.OldFile(ctx, user)
}

// Verify implements [Registry].
func (l *Local) Verify(ctx context.Context, user likes.UserID, r *Receipt) ([]Finding, error) {
	e, begun, err := l.record(ctx, user)
	if err != nil {
		return nil, fmt.Errorf("read an erasure: %w", err)
	}

	var found []Finding
	add := func(what, format string, args ...any) {
		found = append(found, Finding{what, fmt.Sprintf(format, args...)})
	}
	switch {
	case !begun:
		add("record", "the store has no record of an erasure of this user")
	case e.Begun.IsZero():
		add("unfinished", "the merge of the user is announced and has not begun")
	case e.Finished.IsZero():
		add("unfinished", "the erasure has begun at %s and is not finished", e.Begun.UTC().Format(time.RFC3339))
	}

	var left store.Remains
	err = retry.Do(ctx, func() (err error) {
		left, err = l.Remains(ctx, user)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("count what remains: %w", err)
	}
	for _, row := range []struct {
		what, text string
		n          int64
	}{
		{"edges", "likes and saves of the user", left.Edges},
		{"tombstones", "records of likes and saves that the user withdrew", left.Tombstones},
		{"relations", "blocks, follows and items of the user", left.Relations},
	} {
		if row.n > 0 {
			add(row.what, "%d %s remain", row.n, row.text)
		}
	}

	if len(found) == 0 {
		if found, err = l.verifyCopies(ctx, user); err != nil {
			return nil, fmt.Errorf("check the copies: %w", err)
		}
	}
	if text := l.oldFile(ctx, user); text != "" {
		add("file", "%s", text)
	}
	if r != nil {
		found = append(found, l.compare(*r, e, begun)...)
	}
	return found, nil
}

// compare checks a receipt against the stored record. Expiry dates are not stored, so only the signature protects
// them.
func (l *Local) compare(r Receipt, e store.Erasure, begun bool) []Finding {
	if !l.signer.good(r) {
		return []Finding{{"signature", "the receipt's signature is not that of this store's instances: it was changed, is another store's, or is from before the secret was replaced"}}
	}
	if !begun || e.Finished.IsZero() {
		return nil // Verify has already reported the missing or unfinished erasure
	}
	want := l.signer.receipt(e, LogLifetime{})
	if r.UserHash != want.UserHash {
		return []Finding{{"receipt", "the receipt is that of another user"}}
	}
	want.LogExpiresAt, want.BackupsExpireAt, want.Store, want.Remains = r.LogExpiresAt, r.BackupsExpireAt, r.Store, r.Remains
	if string(r.signed()) != string(want.signed()) && !l.signer.config.Regional {
		return []Finding{{"receipt", "the receipt does not match the store's record of this erasure"}}
	}
	return nil
}

func (l *Local) record(ctx context.Context, user likes.UserID) (e store.Erasure, begun bool, err error) {
	err = retry.Do(ctx, func() (err error) { e, begun, err = l.Erasure(ctx, user); return err })
	return e, begun, err
}
