package ids

import (
	"context"
	"strings"

	"github.com/google/uuid"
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

// isUUID reports whether an id is a UUID in the 8-4-4-4-12 form.
func isUUID(id string) bool { return len(id) == 36 && uuid.Validate(id) == nil }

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
