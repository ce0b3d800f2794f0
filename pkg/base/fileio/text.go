package fileio

import (
	"bytes"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// DecodeText converts a user's file to UTF-8. A byte order mark, as Windows tools write it, selects the encoding. Without one,
// the bytes pass unchanged.
func DecodeText(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Text is like [DecodeText] for a file's contents. Invalid bytes, as in Latin-1 comments, become U+FFFD.
func Text(contents []byte) ([]byte, error) {
	text, err := io.ReadAll(DecodeText(bytes.NewReader(contents)))
	return bytes.ToValidUTF8(text, []byte("\uFFFD")), err
}

// ReadText returns the [Text] of a file. Unlike [ReadFile], it has no limit, and also reads a pipe.
func ReadText(name string) ([]byte, error) {
	contents, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Text(contents)
}
