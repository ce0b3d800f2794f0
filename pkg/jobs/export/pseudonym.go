package export

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"time"

	"likectl/pkg/likes"
)

// This file replaces user ids in exports for analysis.
//
// A pseudonym is the HMAC-SHA-256 (RFC 2104) of the id, keyed with a salt that only the exporter has. It is
// truncated to 128 bits, so the chance of any collision among a billion users is about 10^-21. An unkeyed hash
// would hide nothing, because ids are numbers and an attacker can hash all of them in minutes. Salts are rotated,
// and exports with different salts have no pseudonyms in common.
//
// Data with pseudonyms is still personal data (GDPR, article 4(5) and recital 26). Anyone who has the salt can
// identify every user. Even without the salt, knowing a few items that a user liked is enough to recognise that
// user's pseudonym in any export.

const (
	// SaltSize is the length of a salt in bytes. The salt is the HMAC key.
	SaltSize = sha256.Size
	// PseudonymSize is the length of a pseudonym: 128 bits in lower-case hex digits.
	PseudonymSize = 32
)

// Pseudonym is a user's pseudonym under one salt.
type Pseudonym [PseudonymSize]byte

// Salt is a hash key for pseudonyms, with its creation time.
type Salt struct {
	key  [SaltSize]byte
	Made time.Time
}

// NewSalt returns a random salt.
func NewSalt(made time.Time) Salt {
	s := Salt{Made: made.UTC().Truncate(time.Second)}
	_, _ = rand.Read(s.key[:]) // never fails (crypto/rand)
	return s
}

// String identifies a salt without revealing it.
func (s Salt) String() string { return "salt of " + s.Made.Format(time.RFC3339) }

// GoString hides the key from %#v.
func (s Salt) GoString() string { return s.String() }

// Pseudonymizer computes pseudonyms with one salt. It is not safe for concurrent use.
type Pseudonymizer struct {
	mac hash.Hash
	sum [sha256.Size]byte
}

// Namer returns a Namer that uses this salt.
func (s Salt) Namer() *Pseudonymizer { return &Pseudonymizer{mac: hmac.New(sha256.New, s.key[:])} }

// Name returns a user's pseudonym.
func (n *Pseudonymizer) Name(user likes.UserID) (name Pseudonym) {
	var id [8]byte
	binary.BigEndian.PutUint64(id[:], uint64(user))
	n.mac.Reset()
	n.mac.Write(id[:])
	hex.Encode(name[:], n.mac.Sum(n.sum[:0])[:PseudonymSize/2])
	return name
}
