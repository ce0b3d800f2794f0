package tiertest

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"likectl/pkg/likes"
)

// carry likes and unlikes an item of its own through one instance and reads it at
// once through all others with the version token: they must show the write, or say
// that they cannot yet.
func (r *outageRun) carry(ctx context.Context, n int) {
	user := likes.UserID(800_000 + n)
	item := likes.ItemID(800_000 + n)
	call := context.WithoutCancel(ctx)
	tick := time.NewTicker(pace(15 * time.Millisecond))
	defer tick.Stop()
	for like := true; ; like = !like {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		token, err := r.write(call, r.fleet.Instances[n], r.clients+1+n, user, item, like)
		if err != nil || token == "" {
			continue
		}
		for _, url := range r.fleet.Instances {
			r.readOwn(call, url, token, user, item, like)
		}
	}
}

// readOwn reads an edge and a count that only this client writes, with the token of its last write. It checks the
// result only if none of the client's writes is still spooled.
func (r *outageRun) readOwn(ctx context.Context, url, token string, user likes.UserID, item likes.ItemID, like bool) {
	body := fmt.Sprintf(`{"user_id":"%d","item_type":"%s","item_ids":["%d"]}`, user, typeName, item)
	a, stale, err := r.read(ctx, url, http.MethodPost, "/v1/has_liked", body, "Like-Min-Version", token)
	if err == nil && !stale {
		reply, err := a.reply()
		if yes, there := reply.Liked[fmt.Sprint(item)]; err != nil || there && yes != like {
			r.violation(fmt.Errorf("%s: with the token of its own write of %v, user %d reads liked = %v (%w)", url, like, user, yes, err))
		}
	}
	a, stale, err = r.read(ctx, url, http.MethodGet, fmt.Sprintf("/v1/count?item_id=%d&item_type=%s", item, typeName), "", "Like-Min-Version", token)
	if err == nil && !stale {
		n, err := a.count()
		want := int64(0)
		if like {
			want = 1
		}
		if err != nil || n != want {
			r.violation(fmt.Errorf("%s: with the token of its own write of %v, user %d reads the count %d (%w)", url, like, user, n, err))
		}
		r.mu.Lock()
		r.report.OwnReads++
		r.mu.Unlock()
	}
}

// probe writes through one instance and requires that it is applied; if full, in mode 1.
func (r *outageRun) probe(ctx context.Context, url string, e likes.Edge, full bool) error {
	a, err := r.call(ctx, url, http.MethodPost, "/v1/like", fmt.Sprintf(`{"user_id":"%d","item_id":"%d","item_type":"%s"}`, e.User, e.Item.ID, typeName))
	if err != nil {
		return err
	}
	if mode := a.header.Get("Like-Mode"); a.status != http.StatusOK || full && mode != "" {
		return fmt.Errorf("status %d, mode %q: %.200s", a.status, mode, a.body)
	}
	return nil
}
