// Package ids maps text ids to the 64-bit keys that the tiers store.
//
// A key is a hash of the text and a shared secret, so every instance computes the same key. A table in the first
// database records which text owns each key. If a key belongs to another text, the lookup tries the next candidate
// key. It stops at the first unused key. A row that caused a collision must therefore be kept, or the lookup would
// stop too early.
//
// Erasing a user clears the text in the user's row, but keeps a second hash of the text. Later writes by that user
// find the key through this hash, and are refused.
package ids

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// MaxLength is the length of the longest text id in bytes.
const MaxLength = 512

// Kind says what an id identifies.
type Kind uint8

// The kinds.
const (
	Users Kind = iota
	Items
)

// String returns the kind's key in the configuration.
func (k Kind) String() string { return [...]string{"users", "items"}[k] }

// User keys are below FirstItem, and item keys are below FirstHandle.
const (
	FirstItem   = 1 << 61
	FirstHandle = 1 << 62
)

// Text says which kinds of ids are text. Ids of the other kinds are integers, and are used directly as keys.
type Text struct {
	Users bool `json:"users"`
	Items bool `json:"items"`
	// NFC and LowercaseUUIDs map different spellings to the same id; see [Text.Normalize].
	NFC            bool `json:"nfc,omitzero"`
	LowercaseUUIDs bool `json:"lowercase_uuids,omitzero"`
}

// Of reports whether the ids of a kind are text.
func (t Text) Of(k Kind) bool { return k == Users && t.Users || k == Items && t.Items }

// Any reports whether any ids are text.
func (t Text) Any() bool { return t.Users || t.Items }

// Name is a text id.
type Name struct {
	Kind Kind   `json:"kind"`
	Text string `json:"text"`
}

// Check returns ErrInvalid unless the text can be an id. U+FFFD is refused because decoders put it in place of invalid
// bytes, which would merge distinct ids.
func Check(text string) error {
	switch {
	case text == "" || len(text) > MaxLength:
		return likes.Errorf(likes.ErrInvalid, "an id has %d bytes, want 1 to %d", len(text), MaxLength)
	case hasControl(text):
		return likes.Errorf(likes.ErrInvalid, "%.40q is not an id: want UTF-8 without control characters or U+FFFD", text)
	}
	return nil
}

// UnknownItem is the text id of an item that nobody likes. It is stored with the first unlike that needs it.
const UnknownItem = "likectl-unknown-item-6f1c0b52"

// CheckInput is like [Check] for an id that a client or a file gives. It also refuses [UnknownItem].
func CheckInput(kind Kind, text string) error {
	if kind == Items && text == UnknownItem {
		return likes.Errorf(likes.ErrInvalid, "the item id %s is reserved", UnknownItem)
	}
	return Check(text)
}

func hasControl(text string) bool {
	for _, r := range text {
		if r < ' ' || r == 0x7f || r == utf8.RuneError {
			return true
		}
	}
	return false
}

// Handle returns a temporary number for a text id whose key is unknown. Nothing is stored under this number, so a read
// with it finds no data.
func Handle(text string) int64 {
	sum := sha256.Sum256(append(make([]byte, 0, 128), text...)) // for most ids, the buffer stays on the stack
	return FirstHandle + int64(binary.LittleEndian.Uint64(sum[:])>>3)
}

// Mode says how keys are looked up.
type Mode uint8

// The modes.
const (
	// Cached may miss an id that another instance has only just created.
	Cached Mode = iota
	// Fresh finds every id that has been created.
	Fresh
	// Create gives a key to each id that has none.
	Create
	// Likely returns the key that each id will probably get, without reading the store. It serves only to order ids. An
	// earlier release treats it as Fresh.
	Likely
)

// Resolver translates between text ids and keys.
type Resolver interface {
	// Keys returns the key of each name, or 0 for a name without a key. Even after an error, it returns
	// the keys that it knows.
	Keys(ctx context.Context, names []Name, mode Mode) ([]int64, error)
	// Texts returns the text id of each key that exists. The text is "" for an erased user. After an
	// error, the result may be partial.
	Texts(ctx context.Context, keys []int64) (map[int64]string, error)
}

// Codec parses and formats one store's ids. The zero Codec uses integer ids.
type Codec struct {
	Text
	Resolver
}

// Parse converts user-supplied ids to keys. A text id without a key gets its [Handle].
func (c Codec) Parse(ctx context.Context, kind Kind, mode Mode, texts ...string) (keys []int64, err error) {
	keys, names := make([]int64, len(texts)), make([]Name, len(texts))
	for i, text := range texts {
		if c.Of(kind) {
			names[i], err = Name{kind, text}, Check(text)
		} else {
			keys[i], err = ParseInteger(kind, text)
		}
		if err != nil {
			return nil, err
		}
	}
	if !c.Of(kind) {
		return keys, nil
	}
	if keys, err = c.Keys(ctx, names, mode); err != nil {
		return nil, err
	}
	for i, key := range keys {
		if key == 0 {
			keys[i] = Handle(c.Normalize(texts[i]))
		}
	}
	return keys, nil
}

// TextsOf returns the text ids of the edges' users and items, by key. It retries during a short outage.
func (c Codec) TextsOf(ctx context.Context, edges []likes.Edge) (map[int64]string, error) {
	var keys []int64
	for _, e := range edges {
		if c.Users {
			keys = append(keys, int64(e.User))
		}
		if c.Items {
			keys = append(keys, int64(e.Item.ID))
		}
	}
	return c.ReadTexts(ctx, keys)
}

// ReadTexts is [Resolver.Texts] for a job, which retries during a short outage.
func (c Codec) ReadTexts(ctx context.Context, keys []int64) (texts map[int64]string, err error) {
	if len(keys) == 0 {
		return texts, nil
	}
	err = retry.Do(ctx, func() (err error) {
		texts, err = c.Texts(ctx, keys)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read text ids: %w", err)
	}
	return texts, nil
}

// Known maps one request's keys and handles back to their text ids.
type Known [2]map[int64]string

type knownKey struct{}

type knownIDs struct {
	*Known
	text Text
}

// WithKnown returns a context in which [Format] finds these ids. Format normalizes them according to t.
func (t Text) WithKnown(ctx context.Context, known *Known) context.Context {
	return context.WithValue(ctx, knownKey{}, knownIDs{known, t})
}

// Format returns the text id that [Text.WithKnown] stored in the context for id. If there is none, it formats id as a number.
func Format(ctx context.Context, kind Kind, id int64) string {
	if k, ok := ctx.Value(knownKey{}).(knownIDs); ok && k.Known[kind][id] != "" {
		return k.text.Normalize(k.Known[kind][id])
	}
	return strconv.FormatInt(id, 10)
}

// LooksLikeFormula reports whether a spreadsheet might run the text as a formula, ignoring leading apostrophes. CSV
// exports prefix such an id with an apostrophe.
func LooksLikeFormula(text string) bool {
	text = strings.TrimLeft(text, "' ")
	return text != "" && strings.IndexByte("=+-@", text[0]) >= 0
}
