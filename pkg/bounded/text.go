package bounded

import (
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text converts a file's contents to UTF-8. A byte order mark, as Windows tools write it, selects the encoding. Invalid
// bytes, as in Latin-1 comments, become U+FFFD.
func Text(contents []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(unicode.UTF8.NewDecoder()), contents)
	return text, err
}

// ReadText returns the [Text] of a file. Unlike [ReadFile], it has no limit, and also reads a pipe.
func ReadText(name string) ([]byte, error) {
	contents, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Text(contents)
}
