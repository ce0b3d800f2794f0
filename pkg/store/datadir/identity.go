package datadir

import (
	"context"
	"crypto/rand"

	"likectl/pkg/store/sqlstore/tables"
)

// This file tells stores apart, and records in a data folder which store and secret it has served.
//
// A store's identity is derived from its key for hashing users. Every store has had such a key from its creation, and
// restores, migrations and new regions take it over. The key can never change, so a clone's new identity is a note.

// IdentityNote names the note with the identity that [RenewIdentity] has made. Whatever moves a store's key must move this note too.
const IdentityNote = "identity"

// Identity returns the identity of the store whose first database is db.
func Identity(ctx context.Context, db tables.Store) (string, error) {
	renewed, err := db.Note(ctx, IdentityNote)
	if err != nil || renewed != "" {
		return renewed, err
	}
	key, err := db.HashKey(ctx)
	if err != nil {
		return "", err
	}
	return Fingerprint(key[:]), nil
}

// RenewIdentity gives a store an identity that no copy of it has.
func RenewIdentity(ctx context.Context, db tables.Store) error {
	return db.SetNote(ctx, IdentityNote, Fingerprint([]byte(rand.Text())))
}

// CopyIdentity passes a renewed identity on to a store that has adopted the other's key.
func CopyIdentity(ctx context.Context, from, to tables.Store) error {
	renewed, err := from.Note(ctx, IdentityNote)
	if err != nil {
		return err
	}
	return to.SetNote(ctx, IdentityNote, renewed)
}
