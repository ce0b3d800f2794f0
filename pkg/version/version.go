// Package version encodes the state that an operation left behind as the opaque
// token of the headers Like-Version and Like-Min-Version.
//
// A token is base64url without padding of
//
//	1 byte    format, 1
//	2 bytes   counter   (all numbers big endian)
//	2 bytes   item type
//	8 bytes   item id
//	8 bytes   user id
//	8 bytes   epoch
//	8 bytes   clock
//	0 to 128  mark: where the operation is in the tier's log, veiled
//	16 bytes  tag: HMAC-SHA-256 of all before, truncated
//
// The tag is there because a clock is an order: whoever could write one himself
// could raise the clock of his edge to the end of time, and make reads wait for
// what will never come. Truncation to half is RFC 2104's (section 5) lower bound.
// The token names the client's own edge, which is no secret. The mark is one: it may be
// the version of a count, which tells how often that has changed also where the count is
// hidden. So the tag is made of what the mark is, and is the nonce that it is veiled with
// (AES in counter mode; the order is that of SIV, RFC 5297: equal versions are equal
// tokens, and nothing else is told).
package version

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
	// MaxMark is the longest mark of a version, in bytes.
	MaxMark = 128
	// MaxToken is the longest token, in characters.
	MaxToken = (maxRaw*8 + 5) / 6

	format  = 1
	bodyLen = 1 + 2 + 2 + 4*8
	tagLen  = 16
	maxRaw  = bodyLen + MaxMark + tagLen

	// secretSize is the length of the secret that the key is derived from.
	secretSize = 32
	// label keeps the key apart from every other one made of the same secret.
	label = "likectl version token 1"
	// veilLabel is that of the key of marks.
	veilLabel = "likectl version mark 1"
)

// encoding is strict and unpadded: of one version there is one spelling.
var encoding = base64.RawURLEncoding.Strict()

// Codec encodes and decodes tokens with one key. It is safe for concurrent use.
type Codec struct {
	scratch sync.Pool // of *scratch
}

// scratch is what one encoding or decoding needs.
type scratch struct {
	mac hash.Hash
	raw []byte
	sum []byte

	veiling cipher.Block
	in, pad [aes.BlockSize]byte
}

// New returns a codec whose key is derived (HKDF, RFC 5869) from the 32-byte
// secret, so that the tokens of one data folder are good in every process that
// uses it. Another length is ErrInvalid.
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

func (s *scratch) tag(body []byte) []byte {
	s.mac.Reset()
	s.mac.Write(body)
	s.sum = s.mac.Sum(s.sum[:0])
	return s.sum[:tagLen]
}

// veil veils a mark, or takes the veil away.
func (s *scratch) veil(mark, tag []byte) {
	for n := byte(0); len(mark) > 0; n++ {
		copy(s.in[:], tag)
		s.in[len(s.in)-1] ^= n
		s.veiling.Encrypt(s.pad[:], s.in[:])
		mark = mark[subtle.XORBytes(mark, mark, s.pad[:]):]
	}
}

// Append appends the token of a version. The error is ErrInvalid for a version
// that Decode would refuse; b is returned as it was then.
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

// Decode returns the version of a token, or ErrInvalid for everything that
// Append did not make with the same key.
func (c *Codec) Decode(token string) (likes.Version, error) {
	n := encoding.DecodedLen(len(token))
	if n < bodyLen+tagLen || n > maxRaw {
		return likes.Version{}, errToken()
	}
	s, _ := c.scratch.Get().(*scratch)
	defer c.scratch.Put(s)
	r, err := encoding.AppendDecode(s.raw[:0], []byte(token))
	// The decoder skips line breaks, so a shorter result had some.
	if err != nil || len(r) != n || r[0] != format {
		return likes.Version{}, errToken()
	}
	body, tag := r[:n-tagLen], r[n-tagLen:]
	s.veil(body[bodyLen:], tag)
	if !hmac.Equal(tag, s.tag(body)) {
		s.veil(body[bodyLen:], tag) // programs from before did not veil it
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

// check returns ErrInvalid for a version that no operation can have left.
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
