package drilltest_test

import (
	"bufio"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// requireStreamed wants a new stream to show exactly the public ones among some unpopular items, which are mostly not cached.
func (s *service) requireStreamed(t *testing.T) {
	t.Helper()
	const first, last = guardItems / 2, guardItems/2 + 49
	names := make([]string, 0, last-first+1)
	for item := int64(first); item <= last; item++ {
		names = append(names, itemID(item))
	}
	event := firstEvent(t, s.instances[0].URL+"/v1/stream?item_type=post&item_ids="+strings.Join(names, ","))
	var got response
	require.NoError(t, json.Unmarshal([]byte(event), &got))
	for item := int64(first); item <= last; item++ {
		require.Equal(t, private(item), got.Counts[itemKey(item)] == nil, "item %d in %s", item, event)
	}
}

func firstEvent(t *testing.T, url string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	stream, err := client.Do(request)
	require.NoError(t, err)
	defer func() { _ = stream.Body.Close() }()
	require.Equal(t, http.StatusOK, stream.StatusCode)
	lines := bufio.NewReader(stream.Body)
	for {
		line, err := lines.ReadString('\n')
		require.NoError(t, err)
		if event, ok := strings.CutPrefix(line, "data: "); ok {
			return event
		}
	}
}
