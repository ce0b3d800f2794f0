package tier5_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// outage is a service with text ids whose home region has its own Postgres and Kafka, to be killed.
type outage struct {
	*federation
	t        *testing.T
	postgres *containers.Postgres
	mirrors  []*containers.Container

	record   fleet.Record
	accepted atomic.Int64 // responses 202
}

const textIDs = "ids: {users: text, items: text}\nerase: {api: true}\nlimits: {enabled: false}\n"

func newOutage(t *testing.T) *outage {
	o := &outage{federation: emptyFederation(t), t: t, postgres: containers.StartPostgres(t), record: fleet.Record{Spools: true}}
	for _, name := range names {
		o.regions = append(o.regions, o.newRegion(t, name, containers.StartKafka(t), containers.SharedCassandra(t).Addr(), "datacenter1"))
	}
	o.regions[0].Postgres = []config.Secret{config.Secret(o.postgres.Database(t))}
	o.token = o.likectl.ServiceToken(t, o.regions[0].data)
	return o
}

// file writes the one configuration of some regions.
func (o *outage) file(regions ...*region) string {
	text := "tier: 5" + fmt.Sprintf(common, o.name, "", "", "", "") + textIDs + "regions:\n"
	for _, r := range regions {
		text += fmt.Sprintf("  - {name: %s, postgres: [%q], redis: %q, kafka: %q, cassandra: %q, keyspace: %s}\n", r.Name, r.Postgres[0].Reveal(), r.Redis, r.Kafka, r.Cassandra, r.Keyspace)
	}
	return fleet.TempFile(o.t, "tier5.yaml", text)
}

// run runs a command once.
func (o *outage) run(want int, file string, args ...string) string {
	o.t.Helper()
	likectl := o.likectl
	likectl.Timeout = patience
	out := likectl.Expect(o.t, want, append(args, "-c", file)...)
	o.t.Logf("%s likectl %v\n%s", time.Now().Format(time.TimeOnly), args, out)
	return out
}

// restartMirrors replaces all MirrorMakers by one for each list of flags.
func (o *outage) restartMirrors(file string, each ...[]string) {
	for _, m := range o.mirrors {
		m.Kill(o.t)
	}
	o.mirrors = nil
	for _, flags := range each {
		properties := o.likectl.Run(o.t, append([]string{"regions", "mirror-config", "-c", file}, flags...)...)
		o.mirrors = append(o.mirrors, containers.StartMirrorMaker(o.t, properties))
	}
}

// instruction is a part of a migration's output, and the operator's response to it.
type instruction struct {
	text string
	do   func()
}

// migrate runs a migration, and follows its instructions as they appear.
func (o *outage) migrate(flags []string, instructions ...instruction) {
	o.follow(append([]string{"migrate", "run", "--execute"}, flags...), instructions...)
}

// follow runs a command, and responds to its output.
func (o *outage) follow(args []string, instructions ...instruction) {
	ctx, cancel := context.WithTimeout(o.t.Context(), 2*patience)
	defer cancel()
	cmd := o.likectl.Command(ctx, args...)
	out, err := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	require.NoError(o.t, errors.Join(err, cmd.Start()))
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if o.t.Log(time.Now().Format(time.TimeOnly), lines.Text()); len(instructions) > 0 && strings.Contains(lines.Text(), instructions[0].text) {
			instructions[0].do()
			instructions = instructions[1:]
		}
	}
	require.NoError(o.t, cmd.Wait())
	require.Empty(o.t, instructions)
}

// add adds a region. One MirrorMaker for all flows is enough while every region is up.
func (o *outage) add(r *region, from, to string) {
	o.run(0, to, "schema", "up", "--region", r.Name)
	o.migrate([]string{"-c", from, "--target", to},
		instruction{"likectl serve -c " + to + " --region " + r.Name, func() {
			r.server = o.likectl.NewServer(o.t, "-c", to, "--region", r.Name, "--data", r.data)
			o.start(r)
		}},
		instruction{"--to " + r.Name, func() { o.restartMirrors(to, nil) }})
}

// start allows for a server that shares the machine with starting JVMs.
func (o *outage) start(r *region) {
	require.NoError(o.t, r.server.Launch())
	o.answers(o.t, http.StatusOK, http.MethodGet, r.server.URL+"/readyz", "")
}

func likeOf(user, item string) string { return fleet.Edge{User: user, Item: item}.JSON() }

// like sends one like or unlike, without retrying, and records it.
func (o *outage) like(r *region, method, user, item string) {
	api := fleet.Client{Token: o.token}
	sent := o.record.Write(o.t.Context(), api, method, r.server.URL, fleet.Edge{User: user, Item: item})
	if sent.Status == http.StatusAccepted {
		o.accepted.Add(1)
	}
}

// traffic has new users like new items, and some of them unlike, until stop is called.
func (o *outage) traffic(r *region) (stop func()) {
	traffic := fleet.NewTraffic(o.t)
	traffic.Repeat(500*time.Millisecond, func(n int) {
		user, item := fmt.Sprint(r.Name, "-", n), fmt.Sprint("story-", n/20)
		o.like(r, http.MethodPost, user, item)
		if n%3 == 0 {
			o.like(r, http.MethodDelete, user, item)
		}
	})
	return traffic.Stop
}

// get reads with the service's token.
func (o *outage) get(r *region, path string, into any) (http.Header, error) {
	api := fleet.Client{Token: o.token}
	response, err := api.Send(o.t.Context(), http.MethodGet, r.server.URL+path, "")
	if err != nil {
		return nil, err
	}
	return response.Header, json.Unmarshal([]byte(response.Body), into)
}

func (o *outage) requireLate(r *region, want string) {
	fleet.Await(o.t, patience, func() error {
		header, err := o.get(r, "/v1/count?item_type=post&item_id=owned", new(any))
		if late := header.Get("Like-Late-Regions"); late != want {
			return fmt.Errorf("late in %s: %q, want %q", r.Name, late, want)
		}
		return err
	})
}

// requireOracle compares every item's count and likers with the acknowledged requests.
func (o *outage) requireOracle(in ...*region) {
	require.Empty(o.t, o.record.Failed())
	likers := map[string][]string{}
	for edge, liked := range o.record.Edges() {
		if liked {
			likers[edge.Item] = append(likers[edge.Item], edge.User)
		}
	}
	for item, want := range likers {
		slices.Sort(want)
		for _, r := range in {
			fleet.Await(o.t, patience, func() error {
				var got struct {
					Counts struct{ Likes int }
					Likers []map[string]string
				}
				_, err1 := o.get(r, "/v1/count?item_type=post&item_id="+item, &got)
				_, err2 := o.get(r, "/v1/likers?limit=100&item_type=post&item_id="+item, &got)
				users := tables.Map(got.Likers, func(l map[string]string) string { return l["user_id"] })
				if slices.Sort(users); got.Counts.Likes != len(want) || !slices.Equal(users, want) {
					return errors.Join(err1, err2, fmt.Errorf("%s in %s: %d likes by %v, want %v", item, r.Name, got.Counts.Likes, users, want))
				}
				return nil
			})
		}
	}
	o.t.Logf("%d edges equal the oracle in %d regions; %d requests got 202", len(o.record.Edges()), len(in), o.accepted.Load())
}

// restrict blocks a user, deletes an item and begins an erasure, all named after a time.
func (o *outage) restrict(r *region, when string) {
	o.answers(o.t, http.StatusOK, http.MethodPut, r.server.URL+"/v1/blocks", `{"blocker_id":"ann","blocked_id":"blocked-`+when+`"}`)
	o.answers(o.t, http.StatusOK, http.MethodDelete, r.server.URL+"/v1/items", `{"item_type":"post","item_id":"deleted-`+when+`"}`)
	o.answers(o.t, http.StatusOK, http.MethodPost, r.server.URL+"/v1/like", likeOf("erased-"+when, "owned"))
	o.answers(o.t, http.StatusAccepted, http.MethodDelete, r.server.URL+"/v1/users/erased-"+when, "")
}

func TestFailover(t *testing.T) {
	longtest.Only(t, "failover")
	o := newOutage(t)
	us, eu, ap := o.regions[0], o.regions[1], o.regions[2]
	four, two, three := o.tier4(t, textIDs), o.file(us, eu), o.file(us, eu, ap)
	o.run(0, four, "schema", "up")
	us.server = o.likectl.Serve(t, "-c", four)
	o.answers(t, http.StatusOK, http.MethodPut, us.server.URL+"/v1/items", `{"item_type":"post","item_id":"owned","owner_id":"ann"}`)
	o.like(us, http.MethodPost, "loyal", "owned")
	o.restrict(us, "early")
	o.answers(t, http.StatusOK, http.MethodDelete, us.server.URL+"/v1/users/erased-early", "")
	stopUS := o.traffic(us)

	require.Contains(t, o.run(1, four, "migrate", "plan", "--target", two), "schema up -c "+two+" --region eu-west")
	o.add(eu, four, two)
	stopEU := o.traffic(eu)
	o.add(ap, four, three)
	stopAP := o.traffic(ap)

	// No file names the normal form of ids, so a new region has taken it from home. The oracle would notice a like that stays.
	const uuid = "0192F6A1-7C3E-7DEF-8123-456789ABCDEF"
	o.answers(t, http.StatusOK, http.MethodPost, eu.server.URL+"/v1/like", likeOf(uuid, "owned"))
	o.answers(t, http.StatusOK, http.MethodDelete, eu.server.URL+"/v1/like", likeOf(strings.ToLower(uuid), "owned"))

	o.restrict(eu, "before")
	stopUS()
	require.NoError(t, us.server.Kill())
	o.postgres.Kill(t)
	us.broker.Kill(t)
	o.restartMirrors(three)
	o.requireLate(eu, "ap-south, us-west")
	o.restartMirrors(three, []string{"--from", eu.Name, "--to", ap.Name}, []string{"--from", ap.Name, "--to", eu.Name})
	o.answers(t, http.StatusServiceUnavailable, http.MethodDelete, eu.server.URL+"/v1/items", `{"item_type":"post","item_id":"owned"}`)
	o.answers(t, http.StatusAccepted, http.MethodPost, eu.server.URL+"/v1/like", likeOf("erased-after", "owned"))
	require.Contains(t, o.run(0, three, "regions", "join", "--region", eu.Name), "already joined")
	o.requireLate(eu, us.Name)
	o.requireLate(ap, us.Name)

	require.Contains(t, o.run(0, three, "regions", "promote", ap.Name), "made in us-west after 20")
	o.run(2, three, "regions", "promote", ap.Name, "--execute")
	o.run(0, three, "regions", "promote", ap.Name, "--lost", "--execute")
	o.restrict(eu, "after")

	// Home comes back with the file of tier 4, and eu-west restarts with one that lacks the new home.
	o.postgres.Start(t)
	us.broker.Start(t)
	o.start(us)
	o.restartMirrors(three, nil)
	stopEU()
	require.NoError(t, eu.server.Stop())
	o.start(eu)
	o.restrict(us, "late")
	stopAP()
	o.requireOracle(us, eu, ap)
	o.run(0, three, "regions", "verify", "--grace", "1m")
	for _, r := range o.regions {
		o.requireLate(r, "")
		for _, when := range []string{"early", "before", "after", "late"} {
			o.answers(t, http.StatusOK, http.MethodDelete, r.server.URL+"/v1/users/erased-"+when, "")
			o.answers(t, http.StatusNotFound, http.MethodPost, r.server.URL+"/v1/like", likeOf("blocked-"+when, "owned"))
			o.answers(t, http.StatusNotFound, http.MethodPost, r.server.URL+"/v1/like", likeOf("loyal", "deleted-"+when))
			o.answers(t, http.StatusForbidden, http.MethodPost, r.server.URL+"/v1/like", likeOf("erased-"+when, "owned"))
		}
	}

	// A planned promotion, and back to tier 4. The last likes arrive without any mirror.
	require.Contains(t, o.run(2, four, "migrate", "plan", "--to", "4"), "--region ap-south")
	require.Contains(t, o.run(0, three, "regions", "promote", us.Name, "--execute"), "No data is lost")
	o.restartMirrors(three)
	stop := func(r *region) instruction {
		return instruction{"away from " + r.Name, func() {
			o.like(r, http.MethodPost, "last-"+r.Name, "owned")
			require.NoError(t, r.server.Stop())
		}}
	}
	o.migrate([]string{"-c", three, "--region", us.Name, "--target", four}, stop(eu), stop(ap))
	o.requireOracle(us)
	require.Contains(t, o.run(2, three, "export", "--region", eu.Name), "was removed")
}
