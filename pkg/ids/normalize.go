package ids

import (
	"context"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// Normalizes reports whether an id can have several spellings.
func (t Text) Normalizes() bool { return t.NFC || t.LowercaseUUIDs }

// Normalize returns the spelling under which a text id is stored.
func (t Text) Normalize(id string) string {
	if t.LowercaseUUIDs && isUUID(id) {
		return strings.ToLower(id)
	}
	if t.NFC {
		if normal := norm.NFC.String(id); len(normal) <= MaxLength { // normalization can lengthen an id
			return normal
		}
	}
	return id
}

func isUUID(id string) bool {
	const layout = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
	if len(id) != len(layout) {
		return false
	}
	for i, c := range []byte(id) {
		if (c == '-') != (layout[i] == '-') || strings.IndexByte("-0123456789abcdefABCDEF", c) < 0 {
			return false
		}
	}
	return true
}

// Normalizing returns a resolver that gives all spellings of an id the same key.
func (t Text) Normalizing(r Resolver) Resolver {
	if !t.Normalizes() {
		return r
	}
	return normalizing{r, t}
}

type normalizing struct {
	Resolver
	text Text
}

func (n normalizing) Keys(ctx context.Context, names []Name, mode Mode) ([]int64, error) {
	normal := make([]Name, len(names))
	for i, name := range names {
		normal[i] = Name{name.Kind, n.text.Normalize(name.Text)}
	}
	return n.Resolver.Keys(ctx, normal, mode)
}
