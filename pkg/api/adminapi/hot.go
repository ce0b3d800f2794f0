package adminapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/hot"
)

// MaxHot is the maximum number of hot items that one request can return.
const MaxHot = 100

// HotItem is a frequently written counter, in its display form.
type HotItem struct {
	Counter  string `json:"counter"`
	ItemType string `json:"item_type"`
	ItemID   string `json:"item_id"`
	// PerSecond estimates the writes per second during the last minute. It is never too low. The Error field is the
	// largest amount by which it may be too high.
	PerSecond float64 `json:"per_second"`
	Error     float64 `json:"error"`
}

type hotAnswer struct {
	WindowSeconds int       `json:"window_seconds"`
	Items         []HotItem `json:"items"`
}

// hot responds with the counters that are written most often. It includes hidden items, since the client is an administrator.
func (h *Handler) hot(w http.ResponseWriter, r *http.Request) {
	n := 10
	for name, values := range r.URL.Query() {
		var err error
		if n, err = strconv.Atoi(values[0]); name != "n" || err != nil || n < 1 || n > MaxHot {
			h.refuse(w, http.StatusBadRequest, "query: %.40s=%.40s: want n=1 to %d", name, values[0], MaxHot)
			return
		}
	}
	names := make(map[likes.ItemType]string, len(h.config.Types))
	for name, number := range h.config.Types {
		names[likes.ItemType(number)] = name
	}
	answer := hotAnswer{WindowSeconds: int(hot.Minute.Seconds()), Items: []HotItem{}}
	for _, rate := range h.config.Hot.Top(n, hot.Minute) {
		name, ok := names[rate.Item.Type]
		if !ok {
			name = strconv.Itoa(int(rate.Item.Type))
		}
		answer.Items = append(answer.Items, HotItem{
			Counter: h.config.Counters().Name(rate.Counter), ItemType: name, ItemID: ItemName(r.Context(), h.config.IDs, rate.Item.ID),
			PerSecond: rate.PerSecond, Error: rate.Error,
		})
	}
	h.answer(w, http.StatusOK, "application/json", answer)
}

// Hot returns the n counters that are written most often. n must be between 1 and MaxHot.
func (c *Client) Hot(ctx context.Context, n int) ([]HotItem, error) {
	ctx, cancel := context.WithTimeout(ctx, quickCallTimeout)
	defer cancel()
	var answer hotAnswer
	query := url.Values{"n": {strconv.Itoa(n)}}
	err := c.call(ctx, http.MethodGet, pathHot+"?"+query.Encode(), nil, &answer)
	return answer.Items, err
}

// ItemName returns an item's id for display: its text if that can be read, or else its number.
func ItemName(ctx context.Context, codec ids.Codec, id likes.ItemID) string {
	var texts map[int64]string
	if codec.Items {
		// Ignore the error, so that operators can still list items during an outage.
		texts, _ = codec.Texts(ctx, []int64{int64(id)})
	}
	return cmp.Or(texts[int64(id)], strconv.FormatInt(int64(id), 10))
}
