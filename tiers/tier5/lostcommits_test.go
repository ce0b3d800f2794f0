package tier5_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// A region's standby is promoted without the last commits, and its aggregator is killed during the recount.
func TestFailoverThatLosesCommits(t *testing.T) {
	longtest.Only(t, "failover")
	o := &outage{federation: emptyFederation(t), t: t, postgres: containers.StartPostgres(t), record: fleet.Record{Spools: true}}
	o.likectl.Bin = fleet.Build(t, "killpoints")
	for i, name := range names[:2] {
		o.regions = append(o.regions, o.newRegion(t, name, containers.RegionKafka(t, i), containers.SharedCassandra(t).Addr(), "datacenter1"))
	}
	us, eu := o.regions[0], o.regions[1]
	us.Postgres = []config.Secret{config.Secret(o.postgres.Database(t))}
	o.token = o.likectl.ServiceToken(t, us.data)
	text, err := os.ReadFile(o.file(us, eu))
	require.NoError(t, err)
	file := fleet.TempFile(t, "tier5.yaml", fmt.Sprintf("%stop: {enabled: true}\nglobal: {dsn: %q}\n", text, containers.SharedPostgres(t).Database(t)))
	in := func(r *region, args ...string) []string {
		return append(args, "-c", file, "--region", r.Name, "--data", r.data)
	}
	o.likectl.Run(t, in(us, "schema", "up")...)
	us.server = o.likectl.Serve(t, in(us, "--roles", "api")...)
	doomed := o.likectl.With("LIKECTL_TEST_KILL=after a batch of recounts:1")
	aggregator := []string{"-c", file, "--region", us.Name, "--roles", "aggregator", "--data", o.secret.NewFolder(t)}
	first := doomed.Serve(t, aggregator...)
	o.likectl.Run(t, in(eu, "schema", "up")...)
	o.likectl.Run(t, in(eu, "regions", "join")...)
	eu.server = o.likectl.Serve(t, in(eu)...)
	o.restartMirrors(file, nil)

	const users, items = 20, 6
	for n := range users { // the standby has all text ids
		o.like(us, http.MethodPost, fmt.Sprint("user-", n), fmt.Sprint("story-", n%items))
	}
	o.requireOracle(us, eu)
	standby := o.postgres.BackUp(t)
	for n := range users {
		o.like(o.regions[n%2], http.MethodPost, fmt.Sprint("user-", n), fmt.Sprint("story-", n%4))
	}
	o.like(us, http.MethodDelete, "user-5", "story-5")
	o.requireOracle(us, eu)

	standby.FailOver(t)
	require.NoError(t, first.Gone(t.Context()))
	_, report := o.likectl.Try(t.Context(), in(us, "doctor")...)
	require.Regexp(t, `WARN .*postgres recount.* \d+ log records left`, report)
	fleet.Await(t, patience, func() error {
		if left, err := fleet.Metric(t.Context(), us.server.AdminURL, "likectl_recount_records"); left == 0 {
			return errors.Join(err, errors.New("the API's instance shows no recount"))
		}
		return nil
	})
	o.like(eu, http.MethodDelete, "user-6", "story-2")
	second := o.likectl.Serve(t, aggregator...)

	o.requireOracle(us, eu)
	want := map[string]int{}
	for edge, liked := range o.record.Edges() {
		if liked {
			want[edge.Item]++
		}
	}
	o.requireTopList(us, "all", want)
	o.requireTopList(us, "24h", want)
	for item, n := range want {
		fleet.Await(t, patience, func() error {
			_, out := o.likectl.Try(t.Context(), in(us, "audit", "--item", "post:"+item, "--output", "json")...)
			const published = `{"region":%q,"count":%d,`
			return contains(out, fmt.Sprintf(published, us.Name, n), fmt.Sprintf(published, eu.Name, n))
		})
	}
	fleet.Await(t, patience, func() error {
		log, _ := second.Log()
		return contains(log, "recounting after a restart", "restart or failover has ended")
	})
	o.run(0, file, "regions", "verify", "--grace", "1m")
}

func (o *outage) requireTopList(r *region, window string, want map[string]int) {
	fleet.Await(o.t, patience, func() error {
		var list struct {
			Items []struct {
				ID    string `json:"item_id"`
				Count int
			}
		}
		_, err := o.get(r, "/v1/top?item_type=post&window="+window, &list)
		got := map[string]int{}
		for _, item := range list.Items {
			got[item.ID] = item.Count
		}
		if !maps.Equal(got, want) {
			return errors.Join(err, fmt.Errorf("the top list of %s is %v, want %v", window, got, want))
		}
		return nil
	})
}
