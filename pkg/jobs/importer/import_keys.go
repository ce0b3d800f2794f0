package importer

import (
	"context"
	"maps"
	"slices"

	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// SetKeysWith sets the resolver for text ids. Call it before Run.
func (i *Import) SetKeysWith(r ids.Resolver) { i.resolver = r }

// keys returns the keys of text ids.
func (i *Import) keys(ctx context.Context, names []ids.Name, mode ids.Mode) ([]int64, error) {
	keys := make([]int64, 0, len(names))
	err := inParts(ctx, &i.keysSize, i.config.CallTimeout, names, func(ctx context.Context, part []ids.Name) error {
		found, err := i.resolver.Keys(ctx, part, mode)
		if err == nil {
			keys = append(keys, found...)
		}
		return err
	})
	return keys, err
}

// texts returns the text ids of keys.
func (i *Import) texts(ctx context.Context, keys []int64) (map[int64]string, error) {
	texts := map[int64]string{}
	for some := range slices.Chunk(keys, i.namesPerCall()) {
		err := retry.Do(ctx, func() error {
			found, err := i.resolver.Texts(ctx, some)
			maps.Copy(texts, found)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return texts, nil
}

// resolve replaces a batch's temporary handles with stored keys.
func (i *Import) resolve(ctx context.Context, b *batch) error {
	keys, err := i.keys(ctx, b.names, ids.Create)
	for n, text := 0, i.reader.config.Text; err == nil && len(keys) > 0; n++ {
		if text.Users {
			b.replays[n].Edge.User, keys = likes.UserID(keys[0]), keys[1:]
		}
		if text.Items {
			b.replays[n].Edge.Item.ID, keys = likes.ItemID(keys[0]), keys[1:]
		}
	}
	return err
}
