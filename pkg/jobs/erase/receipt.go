package erase

import (
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// format is the version of the receipt format. The signature covers it, so nobody can strip the fields that a
	// later version adds.
	format = 1
	// label is the HKDF info string (RFC 5869) for deriving the receipt key from the shared secret.
	label = "likectl erasure receipt v1"
	// secretSize is the length of the instances' shared secret.
	secretSize = 32
	// maxReceipt limits the bytes read from a receipt file. A real receipt is much smaller.
	maxReceipt = 64 << 10
)

// Receipt certifies an erasure. It is safe to share, because it names the user by a hash that only the store can match
// to an id.
type Receipt struct {
	Version int `json:"version"`
	// UserHash is [store.UserHash] in hexadecimal.
	UserHash   string    `json:"user_hash"`
	BegunAt    time.Time `json:"begun_at"`
	FinishedAt time.Time `json:"finished_at"`
	// Merged is true if the user's data was moved to another user.
	Merged bool `json:"merged"`
	// Edges, Tombstones and Relations count the rows removed or moved; see [store.Erasure].
	Edges      int64 `json:"edges"`
	Tombstones int64 `json:"tombstones"`
	Relations  int64 `json:"relations"`
	// LogExpiresAt and BackupsExpireAt are when the last logs and backups that may contain the user expire, given the
	// configured retention and that of Kafka's topics.
	LogExpiresAt    time.Time `json:"log_expires_at"`
	BackupsExpireAt time.Time `json:"backups_expire_at"`
	// Store is the kind of store that the user was erased from.
	Store string `json:"store"`
	// Remains describes traces of the user that may outlast the expiry dates above.
	Remains string `json:"remains,omitempty"`
	// Signature is the HMAC-SHA-256 of the other fields, in base64url. Its key is derived from the
	// secret that all instances share.
	Signature string `json:"signature"`
}

// ReadReceipt reads the one receipt that a file holds, or returns ErrInvalid.
func ReadReceipt(r io.Reader) (Receipt, error) {
	var out Receipt
	text, err := io.ReadAll(io.LimitReader(r, maxReceipt))
	if err != nil {
		return out, likes.Errorf(likes.ErrInvalid, "it cannot be read: %w", err)
	}
	if err := json.Unmarshal(text, &out, json.RejectUnknownMembers(true)); err != nil {
		return out, likes.Errorf(likes.ErrInvalid, "it is not a receipt: %w", err)
	}
	if err := checkWhole(text, out); err != nil {
		return out, likes.Errorf(likes.ErrInvalid, "it is not a receipt: %w", err)
	}
	return out, nil
}

// checkWhole checks that the JSON text has each field of the receipt, and not as null. Otherwise a receipt could pass
// verification here while another reader shows something that was never signed.
func checkWhole(text []byte, r Receipt) error {
	again, err := json.Marshal(r)
	if err != nil {
		return err
	}
	var given, wanted map[string]any
	if err := errors.Join(json.Unmarshal(text, &given), json.Unmarshal(again, &wanted)); err != nil {
		return err
	}

	for name := range wanted {
		if given[name] == nil {
			return fmt.Errorf("the field %q is missing or null", name)
		}
	}
	if len(given) > len(wanted) {
		return errors.New(`the field "remains" is empty`)
	}
	return nil
}

// signed returns the bytes to sign, one field per line. Strings are quoted, so that none can span lines.
func (r Receipt) signed() []byte {
	at := func(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) } // sign the full displayed precision
	text := fmt.Appendf(nil, "%d\n%q\n%s\n%s\n%t\n%d\n%d\n%d\n%s\n%s\n%q\n", r.Version, r.UserHash,
		at(r.BegunAt), at(r.FinishedAt), r.Merged, r.Edges, r.Tombstones, r.Relations,
		at(r.LogExpiresAt), at(r.BackupsExpireAt), r.Store)
	if r.Remains != "" {
		text = fmt.Appendf(text, "%q\n", r.Remains)
	}
	return text
}

// ReceiptConfig holds the signing secret, and the details of the deployment that appear on receipts.
type ReceiptConfig struct {
	// Secret is the 32-byte secret that all instances share.
	Secret []byte
	// SecondSecret, if not nil, also verifies receipts, but signs none.
	SecondSecret []byte
	// Store is the kind of store.
	Store string
	// Cassandra is true if the edges are in Cassandra, whose tombstones outlive an erasure.
	Cassandra bool
	// Regional is true if other regions sign receipts too. Each has its own times and numbers of rows.
	Regional bool
	// Copies, if set, must be free of a user before the receipt is signed.
	Copies Copies
	// LogRetention and BackupRetention are how long logs and backups are kept. Both must be positive.
	LogRetention, BackupRetention time.Duration
	// Log, if set, returns how long Kafka keeps the service's records.
	Log func(context.Context) LogLifetime
	// Remains, if set, returns further text for [Receipt.Remains].
	Remains func() string
	// OldFile, if set, describes a file of an earlier store that still has a user, or returns "". The receipt names such a file,
	// and a verification fails.
	OldFile func(context.Context, likes.UserID) string
}

// LogLifetime says how long Kafka keeps a record.
type LogLifetime struct {
	AtMost time.Duration
	// Remains describes the records that may stay longer.
	Remains string
}

// signer makes and checks receipts.
type signer struct {
	config ReceiptConfig
	key    []byte
	second *signer // for the second secret; may be nil
}

func newSigner(c ReceiptConfig) (*signer, error) {
	switch {
	case len(c.Secret) != secretSize:
		return nil, likes.Errorf(likes.ErrInvalid, "secret has %d bytes, want %d", len(c.Secret), secretSize)
	case c.LogRetention <= 0 || c.BackupRetention <= 0:
		return nil, likes.Errorf(likes.ErrInvalid, "logs kept for %v and backups for %v, want more than 0", c.LogRetention, c.BackupRetention)
	}
	key, err := hkdf.Key(sha256.New, c.Secret, nil, label, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("derive receipt key: %w", err)
	}

	s := &signer{config: c, key: key}
	if c.SecondSecret != nil {
		c.Secret, c.SecondSecret = c.SecondSecret, nil
		s.second, err = newSigner(c)
	}
	return s, err
}

// receipt returns the receipt for a finished erasure. It is deterministic.
func (s *signer) receipt(e store.Erasure, log LogLifetime) Receipt {
	begun, finished := e.Begun.UTC().Truncate(time.Microsecond), e.Finished.UTC().Truncate(time.Microsecond)
	r := Receipt{
		Version: format, UserHash: e.User.String(), BegunAt: begun, FinishedAt: finished, Merged: e.Merged,
		Edges: e.Edges, Tombstones: e.Tombstones, Relations: e.Relations,
		LogExpiresAt: finished.Add(max(s.config.LogRetention, log.AtMost)), BackupsExpireAt: finished.Add(s.config.BackupRetention),
		Store: s.config.Store,
	}
	if s.config.Cassandra {
		r.Remains = "Cassandra tombstones with the user's numeric id and the items, until they are compacted"
	}
	r.Remains = strings.Trim(r.Remains+"; "+log.Remains, "; ")
	if s.config.Remains != nil {
		r.Remains = strings.Trim(r.Remains+"; "+s.config.Remains(), "; ")
	}
	r.Signature = s.sign(r)
	return r
}

func (s *signer) sign(r Receipt) string {
	mac := hmac.New(sha256.New, s.key)
	mac.Write(r.signed())
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

func (s *signer) good(r Receipt) bool {
	if s.second != nil && s.second.good(r) {
		return true
	}
	return r.Version == format && hmac.Equal([]byte(r.Signature), []byte(s.sign(r)))
}
