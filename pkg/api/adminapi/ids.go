package adminapi

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

const (
	pathKeys  = "/admin/v1/keys"
	pathTexts = "/admin/v1/texts"
)

type keysRequest struct {
	Names []ids.Name `json:"names"`
	Mode  ids.Mode   `json:"mode"`
}

func (h *Handler) handleIDs() {
	if !h.config.IDs.Any() {
		return
	}
	post(h, pathKeys, func(ctx context.Context, request keysRequest) ([]int64, error) {
		for i, name := range request.Names {
			if ids.Check(name.Text) != nil || !h.config.IDs.Of(name.Kind) {
				return nil, likes.Errorf(likes.ErrInvalid, "names[%d] is not a text id of this store", i)
			}
		}
		return h.config.IDs.Keys(ctx, request.Names, request.Mode)
	})
	post(h, pathTexts, h.config.IDs.Texts)
}

// Keys implements [ids.Resolver].
func (c *Client) Keys(ctx context.Context, names []ids.Name, mode ids.Mode) ([]int64, error) {
	keys := make([]int64, len(names))
	for from := 0; from < len(names); {
		to := from + namesThatFit(names[from:])
		var answer []int64
		if err := c.call(ctx, http.MethodPost, pathKeys, keysRequest{names[from:to], mode}, &answer); err != nil {
			return keys, err
		}
		copy(keys[from:], answer)
		from = to
	}
	return keys, nil
}

// namesThatFit returns how many of the names fit in one request, even if every byte is escaped.
func namesThatFit(names []ids.Name) int {
	const framing, escaped = 32, len(`\u003c`)
	size := framing
	for n, name := range names {
		if size += framing + escaped*len(name.Text); size > maxBody {
			return max(n, 1)
		}
	}
	return len(names)
}

// Texts implements [ids.Resolver].
func (c *Client) Texts(ctx context.Context, keys []int64) (map[int64]string, error) {
	texts := make(map[int64]string, len(keys))
	for part := range slices.Chunk(keys, 10*likes.MaxPage) {
		var answer map[int64]string
		if err := c.call(ctx, http.MethodPost, pathTexts, part, &answer); err != nil {
			return texts, err
		}
		maps.Copy(texts, answer)
	}
	return texts, nil
}
