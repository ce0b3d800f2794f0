package adminapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/jobs/moderation"
	"likectl/pkg/likes"
	"likectl/pkg/serving/hot"
	"likectl/pkg/store"
)

// MaxHot is the maximum number of hot items that one request can return.
const MaxHot = 100

// countsTimeout limits the wait for counts. The hot items are known without a database, and matter most while that is slow.
const countsTimeout = 500 * time.Millisecond

// Ranking is implemented by [moderation.Stores].
type Ranking interface {
	Count(context.Context, store.Key) (int64, error)
	MostLiked(ctx context.Context, n int) ([]moderation.Ranked, error)
}

// HotItem is a frequently written counter, in its display form.
type HotItem struct {
	Counter  string `json:"counter"`
	ItemType string `json:"item_type"`
	ItemID   string `json:"item_id"`
	// PerSecond estimates the writes per second during the last minute. It is never too low. The Error field is the
	// largest amount by which it may be too high.
	PerSecond float64 `json:"per_second"`
	Error     float64 `json:"error"`
	// Count is nil if it cannot be read.
	Count *int64 `json:"count"`
}

type hotAnswer struct {
	WindowSeconds int       `json:"window_seconds"`
	Items         []HotItem `json:"items"`
	// MostLiked is nil without the top lists, and if they cannot be read.
	MostLiked []moderation.Ranked `json:"most_liked"`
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
	rates := h.config.Hot.Top(n, hot.Minute)
	for _, rate := range rates {
		name, ok := names[rate.Item.Type]
		if !ok {
			name = strconv.Itoa(int(rate.Item.Type))
		}
		answer.Items = append(answer.Items, HotItem{
			Counter: h.config.Counters().Name(rate.Counter), ItemType: name, ItemID: ItemName(r.Context(), h.config.IDs, rate.Item.ID),
			PerSecond: rate.PerSecond, Error: rate.Error,
		})
	}

	if h.config.Ranking != nil {
		answer.addCounts(r.Context(), h.config.Ranking, rates, n)
	}
	h.answer(w, http.StatusOK, "application/json", answer)
}

// addCounts adds the counts of the hot items and the n most liked items, as far as they can be read.
func (a *hotAnswer) addCounts(ctx context.Context, ranking Ranking, rates []hot.Rate, n int) {
	ctx, cancel := context.WithTimeout(ctx, countsTimeout)
	defer cancel()

	for i, rate := range rates {
		count, err := ranking.Count(ctx, rate.Key)
		if err != nil {
			return
		}
		a.Items[i].Count = &count
	}
	a.MostLiked, _ = ranking.MostLiked(ctx, n)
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
