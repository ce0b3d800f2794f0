package changes

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"likectl/pkg/internal/websign"
	"likectl/pkg/lifecycle"
	"likectl/pkg/retry"
	"likectl/pkg/store/outbox"
)

// Webhook is an HTTP endpoint that receives the feed. Messages follow the Standard Webhooks specification.
type Webhook struct {
	URL string
	// SecretFile is the path of a file with the signing secret, or with several secrets during a rotation. The file is
	// read again for each message.
	SecretFile string
	MaxBatch   int
	Timeout    time.Duration
	// Standby means that another region sends the changes.
	Standby bool
	// HeadersFile is the path of an optional file with further request headers. It is read again for each message.
	HeadersFile string
	Filter      *Filter
}

const firstRetry, lastRetry = time.Second, 5 * time.Minute

// subscription is the state of a webhook's job.
type subscription struct {
	Sent Cursor
	// Gap is true if changes may have been skipped and the receiver has not been notified yet.
	Gap bool
	// Sender is the process that sends, and Timeline the last timeline that it has seen; see [checkSender].
	Sender, Timeline int64
}

var errTooLarge = errors.New("status 413")

func (h Webhook) job() int64 {
	sum := sha256.Sum256([]byte(h.URL))
	return int64(binary.BigEndian.Uint64(sum[:])>>2) + firstWebhookJob
}

// host returns the host of the webhook's URL, for use in logs. The rest of the URL may contain a secret.
func (h Webhook) host() string {
	u, err := url.Parse(h.URL)
	if err != nil {
		return ""
	}
	return u.Host
}

// Secrets reads the signing keys.
func (h Webhook) Secrets() (keys [][]byte, err error) {
	text, err := os.ReadFile(h.SecretFile)
	if err != nil {
		return nil, err
	}
	if keys, err = websign.Keys(string(text)); err != nil {
		return nil, fmt.Errorf("%s: %w", h.SecretFile, err)
	}
	return keys, nil
}

// startAtEnd starts a new webhook at the end of the feed.
func startAtEnd(ctx context.Context, j *Job[subscription]) error {
	if j.State != (subscription{}) {
		return nil
	}
	h, err := j.feed.head(ctx)
	if err != nil {
		return err
	}
	gap, err := j.feed.Databases[0].Tables().Note(ctx, gapNote)
	if err != nil {
		return err
	}
	j.State = subscription{Sent: h.End, Gap: gap != ""}
	return j.Save(ctx, outbox.Edit{})
}

// trail advances a webhook's cursor while another region is responsible for sending. It keeps the cursor one to two
// minutes behind the end of the feed. If this region takes over, it starts by sending those last minutes again. The
// other region may have been even further behind, so trail also sets Gap to warn the receiver.
func trail(ctx context.Context, j *Job[subscription]) error {
	j.feed.behind.Delete(j.id)
	j.State.Gap, j.State.Timeline = true, 0
	if err := j.Save(ctx, outbox.Edit{}); err != nil {
		return err
	}
	h, err := j.feed.head(ctx)
	if err != nil {
		return err
	}
	j.State.Sent = h.End // the next call saves this cursor
	j.Succeeded(ctx)
	return retry.Sleep(ctx, time.Minute)
}

func (h Webhook) newClient() *http.Client {
	return &http.Client{
		Timeout: h.Timeout, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// deliver sends one batch at a time, and repeats it until the receiver accepts it.
func (h Webhook) deliver(ctx context.Context, j *Job[subscription]) error {
	client := h.newClient()
	defer client.CloseIdleConnections()
	f, limit := j.feed, h.MaxBatch
	backoff := retry.Pause{Base: firstRetry, Max: lastRetry}
	sending := lifecycle.Job{
		Name:    "webhook " + h.host(),
		Warning: "a webhook failed; its changes are kept and sent again",
		Log:     f.Log.With("webhook", h.host()),
	}
	err := startAtEnd(ctx, j)
	for err == nil && h.Standby {
		err = trail(ctx, j)
	}
	if err == nil {
		err = checkSender(ctx, j)
	}
	for gapID := rand.Int64() | 1; err == nil; {
		if j.State.Timeline != f.timeline.Load() {
			err = checkSender(ctx, j)
			continue
		}
		var b batch
		// Read the batch again for every retry, so that the message names no user who was erased meanwhile.
		if b, err = f.read(ctx, j.State.Sent, limit, h.Filter); errors.Is(err, ErrExpired) {
			f.Log.Error("a webhook may have missed changes; it continues with those that are left, and gets gap: true", "webhook", h.host())
			j.State.Gap = true
			gapID = rand.Int64() | 1
			j.State.Sent, err = f.resume(ctx, j.State.Sent)
			continue
		} else if err != nil {
			break
		}
		if len(b.changes) > 0 {
			j.Behind(b.entered[0])
		} else if !j.State.Gap {
			f.behind.Delete(j.id)
		}
		if !j.State.Gap {
			gapID = 0
		}
		if asked, failed := h.send(ctx, client, b, gapID); errors.Is(failed, errTooLarge) && len(b.changes) > 1 {
			h.MaxBatch, limit = len(b.changes)/2, len(b.changes)/2
			f.Log.Warn("a webhook answered 413, and gets smaller batches; lower changes.webhook_batch", "webhook", h.host(), "batch", limit)
			continue
		} else if failed != nil && ctx.Err() == nil {
			sending.Report(ctx, failed)
			limit = max(1, len(b.changes))
			pause := backoff.Next()
			pause -= rand.N(pause / 4)
			err = retry.Sleep(ctx, min(max(pause, asked), lastRetry))
			continue
		}
		sending.Report(ctx, nil)
		backoff.Reset()
		limit = h.MaxBatch
		err = ctx.Err()
		if err == nil && (b.next != j.State.Sent || j.State.Gap) {
			j.State.Sent, j.State.Gap = b.next, false
			err = j.Save(ctx, outbox.Edit{})
		}
		if err == nil && !b.more {
			j.Succeeded(ctx)
			err = retry.Sleep(ctx, pollEvery)
		}
	}
	return err
}

// send posts a batch, unless there is nothing to report. On failure it also returns the receiver's
// Retry-After. gapID is 0, or identifies a gap before the batch.
func (h Webhook) send(ctx context.Context, client *http.Client, b batch, gapID int64) (time.Duration, error) {
	if len(b.changes) == 0 && gapID == 0 {
		return 0, nil
	}
	req, err := h.request(ctx, b, gapID)
	if err != nil {
		return 0, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, errors.Unwrap(err) // drop the URL, which may contain a secret
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // lets the connection be reused
	if resp.StatusCode/100 == 2 {
		return 0, nil
	}
	seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
	if err = errTooLarge; resp.StatusCode != http.StatusRequestEntityTooLarge {
		err = fmt.Errorf("status %d", resp.StatusCode)
	}
	return time.Duration(seconds) * time.Second, err
}

func (h Webhook) request(ctx context.Context, b batch, gapID int64) (*http.Request, error) {
	keys, err := h.Secrets()
	if err != nil {
		return nil, err
	}
	extra, err := h.Headers()
	if err != nil {
		return nil, err
	}
	at, content := time.Now().UTC(), b.next.String()
	if n := len(b.changes); n > 0 {
		at, content = b.entered[n-1], b.changes[0].ID+b.changes[n-1].ID
	}
	if gapID != 0 { // the receiver may have had the same changes in a message without the gap
		content += strconv.FormatInt(gapID, 10)
	}
	body, err := json.Marshal(map[string]any{"type": "likes.changed", "timestamp": at, "data": map[string]any{"changes": b.changes, "gap": gapID != 0}})
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.URL, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	id, now := fmt.Sprintf("msg_%.16x", sha256.Sum256([]byte(content))), strconv.FormatInt(time.Now().Unix(), 10)
	signatures := make([]string, len(keys))
	for i, key := range keys {
		signatures[i] = websign.Signature(key, id, now, body)
	}
	req.Header = http.Header{
		"Content-Type": {"application/json"}, "User-Agent": {"likectl"},
		"Webhook-Id": {id}, "Webhook-Timestamp": {now}, "Webhook-Signature": {strings.Join(signatures, " ")},
	}
	maps.Copy(req.Header, extra)
	return req, nil
}
