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
	"strconv"
	"strings"
	"time"

	"likectl/pkg/base/fileio"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/store/sqlstore/outbox"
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
	text, err := fileio.ReadText(h.SecretFile)
	if err != nil {
		return nil, err
	}
	if keys, err = WebhookKeys(string(text)); err != nil {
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
	d := delivery{
		hook:   h,
		job:    j,
		client: h.newClient(),
		sending: lifecycle.Job{
			Name:    "webhook " + h.host(),
			Warning: "a webhook failed; its changes are kept and sent again",
			Log:     j.feed.Log.With("webhook", h.host()),
		},
		backoff: retry.Pause{Base: firstRetry, Max: lastRetry},
		limit:   h.MaxBatch,
		gapID:   newGapID(),
	}
	defer d.client.CloseIdleConnections()

	err := startAtEnd(ctx, j)
	for err == nil && h.Standby {
		err = trail(ctx, j)
	}
	if err == nil {
		err = checkSender(ctx, j)
	}

	for err == nil {
		if j.State.Timeline != j.feed.timeline.Load() {
			err = checkSender(ctx, j)
		} else {
			err = d.attempt(ctx)
		}
	}
	return err
}

// delivery is the state that [Webhook.deliver] keeps in memory between attempts.
type delivery struct {
	hook    Webhook // a copy, whose MaxBatch is lowered if the receiver answers 413
	job     *Job[subscription]
	client  *http.Client
	sending lifecycle.Job // reports failures and the recovery
	backoff retry.Pause
	limit   int   // the maximum size of the next batch
	gapID   int64 // identifies the gap that the receiver has yet to be told of
}

// newGapID returns a random id that is not 0.
func newGapID() int64 { return rand.Int64() | 1 }

// attempt reads the next batch and sends it once. A failure to send is not an error: the next attempt repeats the batch.
func (d *delivery) attempt(ctx context.Context) error {
	j, f := d.job, d.job.feed

	// Read the batch again for every retry, so that the message names no user who was erased meanwhile.
	b, err := f.read(ctx, j.State.Sent, d.limit, d.hook.Filter)
	if errors.Is(err, ErrExpired) {
		f.Log.Error("a webhook may have missed changes; it continues with those that are left, and gets gap: true", "webhook", d.hook.host())
		j.State.Gap = true
		d.gapID = newGapID()
		j.State.Sent, err = f.resume(ctx, j.State.Sent)
		return err
	}
	if err != nil {
		return err
	}

	if len(b.changes) > 0 {
		j.Behind(b.entered[0])
	} else if !j.State.Gap {
		f.behind.Delete(j.id)
	}

	if !j.State.Gap {
		d.gapID = 0
	}
	retryAfter, err := d.hook.send(ctx, d.client, b, d.gapID)
	switch {
	case errors.Is(err, errTooLarge) && len(b.changes) > 1:
		d.limit = len(b.changes) / 2
		d.hook.MaxBatch = d.limit
		f.Log.Warn("a webhook answered 413, and gets smaller batches; lower changes.webhook_batch",
			"webhook", d.hook.host(), "batch", d.limit)
		return nil
	case err != nil && ctx.Err() == nil:
		d.sending.Report(ctx, err)
		d.limit = max(1, len(b.changes)) // the retry carries the same changes
		pause := d.backoff.Next()
		pause -= rand.N(pause / 4)
		return retry.Sleep(ctx, min(max(pause, retryAfter), lastRetry))
	default:
		return d.advance(ctx, b)
	}
}

// advance saves the cursor after a batch, unless the context has ended. At the end of the feed it waits for the next poll.
func (d *delivery) advance(ctx context.Context, b batch) error {
	d.sending.Report(ctx, nil)
	d.backoff.Reset()
	d.limit = d.hook.MaxBatch
	if err := ctx.Err(); err != nil { // the batch may not have arrived
		return err
	}

	j := d.job
	if b.next != j.State.Sent || j.State.Gap {
		j.State.Sent = b.next
		j.State.Gap = false
		if err := j.Save(ctx, outbox.Edit{}); err != nil {
			return err
		}
	}

	if b.more {
		return nil
	}
	j.Succeeded(ctx)
	return retry.Sleep(ctx, pollEvery)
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
	err = errTooLarge
	if resp.StatusCode != http.StatusRequestEntityTooLarge {
		err = fmt.Errorf("status %d", resp.StatusCode)
	}
	return time.Duration(seconds) * time.Second, err
}

// request builds the signed message for a batch.
func (h Webhook) request(ctx context.Context, b batch, gapID int64) (*http.Request, error) {
	keys, err := h.Secrets()
	if err != nil {
		return nil, err
	}
	extra, err := h.Headers()
	if err != nil {
		return nil, err
	}

	// The message's id is derived from its content, so that a retry has the same id.
	at := time.Now().UTC()
	content := b.next.String()
	if n := len(b.changes); n > 0 {
		at = b.entered[n-1]
		content = b.changes[0].ID + b.changes[n-1].ID
	}
	if gapID != 0 { // the receiver may have had the same changes in a message without the gap
		content += strconv.FormatInt(gapID, 10)
	}
	id := fmt.Sprintf("msg_%.16x", sha256.Sum256([]byte(content)))

	data := map[string]any{"changes": b.changes, "gap": gapID != 0}
	body, err := json.Marshal(map[string]any{"type": "likes.changed", "timestamp": at, "data": data})
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.URL, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}

	now := strconv.FormatInt(time.Now().Unix(), 10)
	signatures := make([]string, len(keys))
	for i, key := range keys {
		signatures[i] = WebhookSignature(key, id, now, body)
	}
	req.Header = http.Header{
		"Content-Type": {"application/json"}, "User-Agent": {"likectl"},
		"Webhook-Id": {id}, "Webhook-Timestamp": {now}, "Webhook-Signature": {strings.Join(signatures, " ")},
	}
	maps.Copy(req.Header, extra)
	return req, nil
}
