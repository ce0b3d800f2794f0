package cli

import (
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// ParseKey parses a counter name and an item in the form TYPE:ID. Its errors have the exit code [Usage].
func ParseKey(types likes.ItemTypes, counter, item string) (k store.Key, err error) {
	name, digits, _ := strings.Cut(item, ":")
	id, err := likes.ParseID(digits)
	t, known := types.Type(name)
	if err != nil || !known {
		return k, Usagef("%q is not an item: want TYPE:ID with one of the types %s, such as post:123", item, strings.Join(types.Names(), ", "))
	}
	k.Item = likes.Item{Type: t, ID: likes.ItemID(id)}
	if k.Counter, err = types.Counters.ParseSet(counter); err != nil {
		return k, WithCode(Usage, err)
	}
	return k, nil
}
