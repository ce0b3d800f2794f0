package bulk

import (
	"slices"
	"strings"
	"unicode"

	"likectl/pkg/likes"
)

// MaxTopic is the maximum length of a topic, in bytes.
const MaxTopic = 512

// CheckTopic returns ErrInvalid unless a text can be a topic, or is empty.
func CheckTopic(text string) error {
	if len(text) > MaxTopic || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) || r == unicode.ReplacementChar }) {
		return likes.Errorf(likes.ErrInvalid, "topic: want up to %d bytes of UTF-8 without control characters or U+FFFD", MaxTopic)
	}
	return nil
}

// HasTopics reports whether the batch sets or removes a topic.
func (b Batch) HasTopics() bool {
	return b.Table == Topics || b.Table == Items && slices.ContainsFunc(b.Rows, func(r Row) bool { return r.Topic != nil })
}
