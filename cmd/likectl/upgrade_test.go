package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// deployment is two instances on Postgres behind a load balancer, as docs/production.md sets them up.
type deployment struct {
	t       *testing.T
	file    string
	folders [2]string

	// A request holds its instance's lock for reading, so that a restart first takes the instance out of the balancer.
	routes  [2]sync.RWMutex
	servers [2]*fleet.Server
}

// rollOut restarts the instances one at a time, with another binary.
func (d *deployment) rollOut(likectl fleet.Program, between func()) {
	for i, data := range d.folders {
		d.routes[i].Lock()
		if d.servers[i] != nil {
			require.NoError(d.t, d.servers[i].Stop())
		}
		d.servers[i] = likectl.Serve(d.t, "-c", d.file, "--data", data)
		d.routes[i].Unlock()
		between()
	}
}

// route passes the URL of an instance that is not restarting to send.
func (d *deployment) route(n int, send func(url string)) {
	for !d.routes[n%2].TryRLock() {
		n++
	}
	defer d.routes[n%2].RUnlock()
	send(d.servers[n%2].URL)
}

func TestTheLastReleaseUpgradesUnderTraffic(t *testing.T) {
	longtest.Only(t, "commands")
	old := fleet.Program{Bin: tiertest.LastRelease(t)}
	current := fleet.Program{Bin: "likectl"}
	for tier := 1; tier <= 2; tier++ {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			backends := fmt.Sprintf("tier: 1\npostgres: {dsn: %q}\n", containers.StartPostgres(t).Database(t))
			if tier == 2 {
				backends = withRedis(t, backends)
			}
			const checklist = "stop_delay: 100ms\nlimits: {trusted_proxies: [127.0.0.1/32]}\n"
			starter := strings.Replace(old.Run(t, "config", "init", "--short"), "embedded: true", checklist+backends, 1)
			d := &deployment{t: t, file: fleet.TempFile(t, "likectl.yaml", starter)}
			d.folders[0] = t.TempDir()
			d.folders[1] = fleet.SecretOf(t, d.folders[0]).NewFolder(t)
			old.Run(t, "schema", "up", "-c", d.file)
			d.rollOut(old, func() {})

			// Each client likes and unlikes its own edges.
			api := fleet.Client{Token: old.ServiceToken(t, d.folders[0])}
			record := &fleet.Record{Spools: tier == 2}
			traffic := fleet.NewTraffic(t)
			for client := range 4 {
				traffic.Repeat(5*time.Millisecond, func(n int) {
					e := fleet.Edge{User: fmt.Sprintf("User-%d-%d", client, n/9), Item: fmt.Sprint("post-", n%3)}
					method := []string{http.MethodPost, http.MethodDelete}[n%7/5]
					d.route(n, func(url string) { record.Write(t.Context(), api, method, url, e) })
				})
			}
			someTraffic := func() { record.AwaitMore(t, time.Minute, 200) }
			someTraffic()

			current.Run(t, "schema", "up", "-c", d.file)
			d.rollOut(current, someTraffic)
			current.Run(t, "doctor", "-c", d.file, "--data", d.folders[0], "--instances", "2")
			d.rollOut(old, someTraffic)
			d.rollOut(current, someTraffic)
			traffic.Stop()

			require.Empty(t, record.Failed())
			requireExport(t, current.Run(t, "export", "-c", d.file, "--data", d.folders[0], "--format", "jsonl"), record.Edges())
			current.Run(t, "reconcile", "--dry-run", "-c", d.file)
		})
	}
}

// requireExport compares an export in JSON Lines with the acknowledged state of each edge.
func requireExport(t *testing.T, export string, acknowledged map[fleet.Edge]bool) {
	var want, got []fleet.Edge
	for e, liked := range acknowledged {
		if liked {
			want = append(want, e)
		}
	}
	for line := range strings.Lines(export) {
		var row struct {
			User string `json:"user_id"`
			Item string `json:"item_id"`
		}
		require.NoError(t, json.Unmarshal([]byte(line), &row))
		got = append(got, fleet.Edge(row))
	}
	require.NotEmpty(t, want)
	require.ElementsMatch(t, want, got)
}
