package likectl

import (
	"crypto/hmac"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
)

const (
	// maxWebhook is above the size of 1000 changes with the longest ids.
	maxWebhook = 16 << 20
	// webhookTolerance limits how long a captured message can be replayed.
	webhookTolerance = 5 * time.Minute
)

// VerifyWebhook reads a webhook's request, checks its signature and age, and returns its changes. The secrets are the
// content of the webhook's secret file. A message can arrive twice, so drop duplicates by each change's ID.
func VerifyWebhook(r *http.Request, secrets string) (Batch, error) {
	keys, err := changes.WebhookKeys(secrets)
	if err != nil {
		return Batch{}, likes.Errorf(ErrInvalid, "the webhook's secret: %w", err)
	}
	sent := r.Header.Get("Webhook-Timestamp")
	if seconds, err := strconv.ParseInt(sent, 10, 64); err != nil || time.Since(time.Unix(seconds, 0)).Abs() > webhookTolerance {
		return Batch{}, likes.Errorf(ErrUnauthorized, "the webhook's timestamp is missing, or more than %v from now", webhookTolerance)
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxWebhook))
	if err != nil {
		return Batch{}, likes.Errorf(ErrInvalid, "read the webhook: %w", err)
	}
	for _, key := range keys {
		want := changes.WebhookSignature(key, r.Header.Get("Webhook-Id"), sent, body)
		for signature := range strings.FieldsSeq(r.Header.Get("Webhook-Signature")) {
			if hmac.Equal([]byte(signature), []byte(want)) {
				var message struct{ Data Batch }
				err := json.Unmarshal(body, &message)
				return message.Data, err
			}
		}
	}
	return Batch{}, likes.Errorf(ErrUnauthorized, "the webhook is not signed with this secret")
}
