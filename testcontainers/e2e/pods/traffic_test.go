package pods_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
)

const trafficClients, countQuery = 6, `{"items":[{"item_type":"post","item_id":"1"}]}`

// traffic likes one item as ever new users, and reads its count, over connections that it keeps alive.
type traffic struct {
	*fleet.Traffic

	record          fleet.Record
	countURL, token string
}

func startTraffic(t *testing.T) *traffic {
	url := "http://" + run(t, "kubectl get service likectl -o jsonpath={.spec.clusterIP}:8080")
	token := run(t, inPod+"token --user 1 --scope service")
	await(t, "curl --fail --max-time 5 %s/readyz", url)
	return newTraffic(t, url, token)
}

func newTraffic(t *testing.T, url, token string) *traffic {
	tr := &traffic{Traffic: fleet.NewTraffic(t), record: fleet.Record{Spools: true}, countURL: url + "/v1/counts", token: token}
	var users atomic.Int64
	for range trafficClients {
		api := fleet.Client{Token: token, HTTP: &http.Client{Transport: &http.Transport{}, Timeout: time.Minute}, NoResend: true}
		t.Cleanup(api.HTTP.CloseIdleConnections)
		tr.Repeat(200*time.Millisecond, func(int) {
			edge := fleet.Edge{User: fmt.Sprint(users.Add(1)), Item: "1"}
			tr.record.Write(t.Context(), api, http.MethodPost, url, edge)
			tr.record.Send(t.Context(), api, http.MethodPost, tr.countURL, countQuery)
		})
	}
	return tr
}

func countIn(body string) (int, error) {
	var page struct {
		Counts map[string]struct{ Likes int }
	}
	if err := json.Unmarshal([]byte(body), &page); err != nil || len(page.Counts) == 0 {
		return 0, fmt.Errorf("no count in %s", body)
	}
	return page.Counts["post:1"].Likes, nil
}

func (tr *traffic) requireNoFailure(t *testing.T) {
	t.Helper()
	require.Empty(t, tr.record.Failed())
	for _, request := range tr.record.Requests() {
		if request.URL == tr.countURL {
			_, err := countIn(request.Body)
			require.NoError(t, err, "%+v", request)
		}
	}
}

// requireUnharmed waits for further likes, and checks that no request has failed so far.
func (tr *traffic) requireUnharmed(t *testing.T) {
	t.Helper()
	tr.record.AwaitMore(t, hang, 12*trafficClients)
	tr.requireNoFailure(t)
}

// finish stops the traffic, and returns the number of likes once the service has counted them all.
func (tr *traffic) finish(t *testing.T) int {
	tr.Stop()
	tr.requireNoFailure(t)
	liked := len(tr.record.Edges())
	api := fleet.Client{Token: tr.token}
	require.Eventually(t, func() bool {
		response, err := api.Send(t.Context(), http.MethodPost, tr.countURL, countQuery)
		if err != nil || response.Status != http.StatusOK {
			return false
		}
		count, err := countIn(response.Body)
		return err == nil && count == liked
	}, hang, time.Second, "the count must reach %d", liked)
	return liked
}
