package store

import (
	"slices"
	"strings"
	"unicode"

	"likectl/pkg/likes"
)

// MaxItemTopic is the maximum length of a topic, in bytes.
const MaxItemTopic = 512

// CheckItemTopic returns ErrInvalid unless a text can be a topic, or is empty.
func CheckItemTopic(text string) error {
	if len(text) > MaxItemTopic || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) || r == unicode.ReplacementChar }) {
		return likes.Errorf(likes.ErrInvalid, "topic: want up to %d bytes of UTF-8 without control characters or U+FFFD", MaxItemTopic)
	}
	return nil
}

// HasTopics reports whether the batch sets or removes a topic.
func (b CatalogBatch) HasTopics() bool {
	return b.Table == Topics || b.Table == ItemsTable && slices.ContainsFunc(b.Rows, func(r CatalogRow) bool { return r.Topic != nil })
}
