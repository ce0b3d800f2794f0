// Package versiontoken encodes the opaque tokens of the Like-Version and
// Like-Min-Version headers.
//
// A token is the unpadded base64url encoding of:
//
//	1 byte    format, 1
//	2 bytes   counter (all numbers are big-endian)
//	2 bytes   item type
//	8 bytes   item id
//	8 bytes   user id
//	8 bytes   epoch
//	8 bytes   clock
//	0 to 128  mark: the operation's log position, encrypted
//	16 bytes  tag: truncated HMAC-SHA-256 of the above (RFC 2104, section 5)
//
// Without the tag, a client could forge a clock far in the future. That would block later changes to the edge, and
// make reads wait for a version that never arrives.
//
// The counter, item and user are not encrypted, because the client already knows them. The mark must stay secret. It
// can equal the version of the item's count, and so reveal how often a hidden count has changed. The mark is
// encrypted with AES-CTR. The tag is computed before encryption and serves as the nonce, as in SIV (RFC 5297). The
// ciphertext reveals only whether two tokens have the same contents.
package versiontoken

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash"
	"sync"

	"likectl/pkg/likes"
)

const (
	// MaxMark is the maximum length of a version's mark (its log position), in bytes.
	MaxMark = 128

	format  = 1
	bodyLen = 1 + 2 + 2 + 4*8
	tagLen  = 16
	maxRaw  = bodyLen + MaxMark + tagLen

	// secretSize is the length of the secret that the key is derived from.
	secretSize = 32
	// label is the HKDF label of the signing key. It separates that key from others derived from the same secret.
	label = "likectl version token 1"
	// veilLabel is the HKDF label of the key that encrypts marks.
	veilLabel = "likectl version mark 1"
)

// encoding is strict and unpadded, so each version has exactly one token.
var encoding = base64.RawURLEncoding.Strict()

// Codec encodes and decodes tokens with one key. It is safe for concurrent use.
type Codec struct {
	scratch sync.Pool // of *scratch
	second  *Codec    // decodes the tokens of another secret; may be nil
}

// scratch holds the reusable buffers for one encoding or decoding.
type scratch struct {
	mac hash.Hash
	raw []byte
	sum []byte

	veiling cipher.Block
	in, pad [aes.BlockSize]byte
}

// New returns a codec whose keys are derived from a secret with HKDF (RFC 5869). A token is therefore valid in
// every process that has the same secret. New returns ErrInvalid unless the secret has 32 bytes.
func New(secret []byte) (*Codec, error) {
	if len(secret) != secretSize {
		return nil, likes.Errorf(likes.ErrInvalid, "secret has %d bytes, want %d", len(secret), secretSize)
	}
	key, err := hkdf.Key(sha256.New, secret, nil, label, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("derive version key: %w", err)
	}
	veil, err := hkdf.Key(sha256.New, secret, nil, veilLabel, aes.BlockSize)
	if err != nil {
		return nil, fmt.Errorf("derive the key of marks: %w", err)
	}
	veiling, err := aes.NewCipher(veil)
	if err != nil {
		return nil, fmt.Errorf("derive the key of marks: %w", err)
	}
	c := &Codec{}
	c.scratch.New = func() any {
		return &scratch{mac: hmac.New(sha256.New, key), raw: make([]byte, 0, maxRaw), sum: make([]byte, 0, sha256.Size), veiling: veiling}
	}
	return c, nil
}

// NewRotating is like [New], but the codec also decodes the tokens of a second secret, unless that is nil.
func NewRotating(secret, second []byte) (*Codec, error) {
	c, err := New(secret)
	if err != nil || second == nil {
		return c, err
	}
	c.second, err = New(second)
	return c, err
}

func (s *scratch) tag(body []byte) []byte {
	s.mac.Reset()
	s.mac.Write(body)
	s.sum = s.mac.Sum(s.sum[:0])
	return s.sum[:tagLen]
}

// veil encrypts or decrypts a mark in place.
func (s *scratch) veil(mark, tag []byte) {
	for n := byte(0); len(mark) > 0; n++ {
		copy(s.in[:], tag)
		s.in[len(s.in)-1] ^= n
		s.veiling.Encrypt(s.pad[:], s.in[:])
		mark = mark[subtle.XORBytes(mark, mark, s.pad[:]):]
	}
}

// Append encodes v as a token and appends it to b. If v is invalid, Append returns b unchanged and ErrInvalid.
func (c *Codec) Append(b []byte, v likes.Version) ([]byte, error) {
	if err := check(v); err != nil {
		return b, err
	}
	s, _ := c.scratch.Get().(*scratch)
	defer c.scratch.Put(s)
	r := s.raw[:0]
	r = append(r, format)
	r = binary.BigEndian.AppendUint16(r, uint16(v.Edge.Counter))
	r = binary.BigEndian.AppendUint16(r, uint16(v.Edge.Item.Type))
	r = binary.BigEndian.AppendUint64(r, uint64(v.Edge.Item.ID))
	r = binary.BigEndian.AppendUint64(r, uint64(v.Edge.User))
	r = binary.BigEndian.AppendUint64(r, uint64(v.Epoch))
	r = binary.BigEndian.AppendUint64(r, uint64(v.Clock))
	r = append(r, v.Mark...)
	tag := s.tag(r)
	s.veil(r[bodyLen:], tag)
	r = append(r, tag...)
	return encoding.AppendEncode(b, r), nil
}

// Decode parses a token. It returns ErrInvalid unless Append created it with one of the codec's secrets.
func (c *Codec) Decode(token string) (likes.Version, error) {
	v, err := c.decode(token)
	if err != nil && c.second != nil {
		return c.second.decode(token)
	}
	return v, err
}

func (c *Codec) decode(token string) (likes.Version, error) {
	n := encoding.DecodedLen(len(token))
	if n < bodyLen+tagLen || n > maxRaw {
		return likes.Version{}, errToken()
	}
	s, _ := c.scratch.Get().(*scratch)
	defer c.scratch.Put(s)
	raw, err := encoding.AppendDecode(s.raw[:0], []byte(token))
	// The decoder skips line breaks, so check the length to reject them.
	if err != nil || len(raw) != n || raw[0] != format {
		return likes.Version{}, errToken()
	}

	body, tag := raw[:n-tagLen], raw[n-tagLen:]
	s.veil(body[bodyLen:], tag)
	if !hmac.Equal(tag, s.tag(body)) {
		s.veil(body[bodyLen:], tag) // undo the decryption: earlier releases did not encrypt the mark
		if !hmac.Equal(tag, s.tag(body)) {
			return likes.Version{}, errToken()
		}
	}

	v := likes.Version{
		Edge: likes.Edge{
			Counter: likes.Counter(binary.BigEndian.Uint16(body[1:])),
			Item: likes.Item{
				Type: likes.ItemType(binary.BigEndian.Uint16(body[3:])),
				ID:   likes.ItemID(binary.BigEndian.Uint64(body[5:])),
			},
			User: likes.UserID(binary.BigEndian.Uint64(body[13:])),
		},
		Epoch: likes.Epoch(binary.BigEndian.Uint64(body[21:])),
		Clock: likes.Clock(binary.BigEndian.Uint64(body[29:])),
		Mark:  likes.Mark(body[bodyLen:]),
	}
	return v, check(v)
}

// check returns ErrInvalid for an impossible version.
func check(v likes.Version) error {
	switch {
	case v.Clock < 0 || v.Epoch < 0:
		return likes.Errorf(likes.ErrInvalid, "version: clock %d or epoch %d is negative", v.Clock, v.Epoch)
	case len(v.Mark) > MaxMark:
		return likes.Errorf(likes.ErrInvalid, "version: mark has %d bytes, at most %d fit", len(v.Mark), MaxMark)
	default:
		return v.Edge.Validate()
	}
}

func errToken() error {
	return likes.Errorf(likes.ErrInvalid, "the version token was not issued by this service: send back the value of Like-Version unchanged")
}
