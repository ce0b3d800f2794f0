package main

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/fleet"
)

func init() { addSteps((*walk).crashDuringViews) }

// crashDuringViews kills the server during a batch of views. It repeats the batch, and one item as a single view. Merged
// and private items must fail by themselves.
func (w *walk) crashDuringViews() {
	w.start()
	event := fmt.Sprintf(`"user_id":%q,"event_id":"%v"`, w.users[0], likes.NewEventID(time.Now()))
	var items []string
	for _, item := range slices.Concat(w.items, w.formerItems, w.items[:1]) {
		items = append(items, fmt.Sprintf(`{"item_type":"post","item_id":%q}`, item))
	}
	batch := fmt.Sprintf(`{"items":[%s],%s}`, strings.Join(items, ","), event)

	api := fleet.Client{Token: w.token}
	url := "http://" + w.api + "/v1/views"
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = api.Send(w.t.Context(), http.MethodPost, url, batch) // the kill may interrupt it
	}()
	select {
	case <-ended:
	case <-time.After(time.Duration(w.random.IntN(5000)) * time.Microsecond):
	}
	w.stop(os.Kill)
	<-ended

	w.start()
	for _, region := range w.regions() {
		w.in(region, func() {
			require.EventuallyWithT(w.t, func(t *assert.CollectT) {
				answer := w.request(t, "POST", "/v1/views", batch)
				require.Equal(t, len(w.items)+1, strings.Count(answer, `{"status":"`), answer)
				require.Equal(t, len(w.formerItems), strings.Count(answer, `"not_found"`), answer)
			}, time.Minute, 10*time.Millisecond)
		})
	}
	w.until(`{"status":"`, "POST", "/v1/view", fmt.Sprintf(`{"item_type":"post","item_id":%q,%s}`, w.items[1], event))
	for _, item := range w.items {
		w.model.view(item)
	}
}
