package check

import (
	"cmp"
	"context"
	"strconv"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// textIDs returns the text id of a stored number, or "". It may be nil.
type textIDs func(kind ids.Kind, key int64) string

func textIDsOf(ctx context.Context, codec ids.Codec) textIDs {
	return func(kind ids.Kind, key int64) string {
		if !codec.Of(kind) {
			return ""
		}
		texts, _ := codec.Texts(ctx, []int64{key}) // a missing name must not stop a repair
		return texts[key]
	}
}

// id returns an id as clients send it, or the stored number if its text is unknown.
func (t textIDs) id(kind ids.Kind, key int64) string {
	number := strconv.FormatInt(key, 10)
	if t == nil {
		return number
	}
	return cmp.Or(t(kind, key), number)
}

// item returns an item as --item takes it.
func (t textIDs) item(types likes.ItemTypes, item likes.Item) string {
	return types.Name(item.Type) + ":" + t.id(ids.Items, int64(item.ID))
}
