package conformancetest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
)

func TestVerifyWebhookAcceptsOnlyWhatTheServerSent(t *testing.T) {
	t.Parallel()
	type message struct {
		header http.Header
		body   []byte
	}
	messages := make(chan message, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		messages <- message{r.Header.Clone(), body}
	}))
	t.Cleanup(receiver.Close)
	old, current, other := "whsec_"+strings.Repeat("a", 32), "whsec_"+strings.Repeat("b", 32), "whsec_"+strings.Repeat("c", 32)
	file := filepath.Join(t.TempDir(), "webhook.secret")
	require.NoError(t, os.WriteFile(file, []byte(old+"\n"+current), 0o600))
	c, _ := serve(t, t.TempDir(), "changes: {", fmt.Sprintf("changes: {webhooks: [{url: %q, secret_file: %q}], ", receiver.URL, file))
	require.NoError(t, errOf(c.Like(t.Context(), "ann", post)))

	m := <-messages
	verify := func(body []byte, secrets string) (likectl.Batch, error) {
		return likectl.VerifyWebhook(&http.Request{Header: m.header, Body: io.NopCloser(bytes.NewReader(body))}, secrets)
	}
	batch, err := verify(m.body, other+"\n"+current)
	require.NoError(t, err)
	require.Equal(t, "ann", batch.Changes[0].User)
	require.ErrorIs(t, errOf(verify(m.body, other)), likectl.ErrUnauthorized)
	require.ErrorIs(t, errOf(verify(bytes.ReplaceAll(m.body, []byte("ann"), []byte("bob")), current)), likectl.ErrUnauthorized)
	require.ErrorIs(t, errOf(verify(m.body, "")), likectl.ErrInvalid)
	m.header.Set("Webhook-Timestamp", "1")
	require.ErrorContains(t, errOf(verify(m.body, current)), "timestamp")
}
