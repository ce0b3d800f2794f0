package changes

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"
)

// This file holds the signatures of the Standard Webhooks specification, for the sender and the receiver.

// WebhookKeys parses one or more secrets that are separated by white space.
func WebhookKeys(secrets string) (keys [][]byte, err error) {
	words := strings.Fields(secrets)
	for _, word := range words {
		if key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(word, "whsec_")); err == nil && len(key) >= 24 && len(key) <= 64 {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 || len(keys) < len(words) {
		return nil, errors.New("want whsec_ and 24 to 64 bytes in base64; make one with `echo whsec_$(openssl rand -base64 32)`")
	}
	return keys, nil
}

// WebhookSignature returns one entry of the header Webhook-WebhookSignature.
func WebhookSignature(key []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}
