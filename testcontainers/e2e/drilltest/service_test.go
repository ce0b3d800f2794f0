package drilltest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/store/datadir"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	harness "likectl/testcontainers/support/fleet"
)

// patience is the limit for hangs.
const patience = 2 * time.Minute

// secret is the same for all services, so that one can start from a copy of another's database.
var secret harness.Secret = bytes.Repeat([]byte("s"), datadir.SecretSize)

// keys is a section of the configuration.
type keys = map[string]any

// service is one installation of likectl, with the record of all that its visitors did.
type service struct {
	*oracle

	bin       string
	config    keys
	tokens    *auth.Authority
	instances []*harness.Server
	visitors  *crowd
	// burst is nil unless one is running.
	burst atomic.Pointer[burst]
}

// newService starts a tier's backends other than Postgres, and creates the schema.
func newService(t *testing.T, tier int, data *dataset, postgres keys) *service {
	t.Helper()
	s := configuredService(t, tier, data, postgres)
	s.run(t, "schema", "up")
	return s
}

func configuredService(t *testing.T, tier int, data *dataset, postgres keys) *service {
	t.Helper()
	return serviceWith(t, tier, data, configuration(t, tier, postgres))
}

func serviceWith(t *testing.T, tier int, data *dataset, config keys) *service {
	t.Helper()
	return &service{oracle: newOracle(tier, data), bin: harness.Build(t), config: config, tokens: secret.Tokens(t), visitors: newCrowd(data, visitorsOnline)}
}

// productConfiguration names no backend other than Postgres.
func productConfiguration(tier int, postgres keys) keys {
	neverReached := []keys{{"limit": 1_000_000, "window": "1m"}}
	return keys{
		"tier": tier, "postgres": postgres, "stop_delay": "0s",
		"ids":      keys{"users": "text", "items": "text"},
		"counters": keys{"heart": keys{"id": 10, "kind": "set"}},
		"limits":   keys{"ip": neverReached, "like": neverReached, "unlike": neverReached},
	}
}

func configuration(t *testing.T, tier int, postgres keys) keys {
	t.Helper()
	name := "likes_" + tiertest.NameOf(t)
	config := productConfiguration(tier, postgres)
	region := keys{"name": "home", "keyspace": name}
	add := func(backend, address string, section keys) {
		config[backend] = section
		if tier == 5 {
			region[backend] = []string{address}
		} else {
			section["addrs"] = []string{address}
		}
	}
	if tier >= 2 {
		// Redis never fails here, and a busy machine must not make it look down.
		add("redis", containers.StartRedis(t).Addr(), keys{"timeout": "1s"})
	}
	if tier >= 3 {
		add("kafka", containers.SharedKafka(t).Addr(), keys{
			"topic": name, "dead_letter_topic": name + "_dead", "partitions": 8, "stripes": 4, "replication": 1, "min_isr": 1,
		})
	}
	if tier >= 4 {
		add("cassandra", containers.SharedCassandra(t).Addr(), keys{"keyspace": name, "replication": 1})
	}
	if tier == 5 {
		delete(config, "postgres")
		region["postgres"] = []any{postgres["dsn"]}
		region["postgres_replicas"] = []any{postgres["replica_dsn"]}
		config["regions"] = []keys{region}
	}
	return config
}

// withReplica is the section `postgres` that reads from a standby, and follows its promotion.
func withReplica(tier int, pair *containers.PostgresPair) keys {
	section := keys{"dsn": pair.DSN("postgres"), "replica_dsn": pair.Standby.DSN("postgres")}
	if tier == 1 {
		section["replica_reads"] = true
	}
	return section
}

// flags name the current configuration, with a new data folder.
func (s *service) flags(t *testing.T) []string {
	t.Helper()
	s.config["data"] = secret.NewFolder(t)
	text, err := json.Marshal(s.config)
	require.NoError(t, err)
	return []string{"-c", harness.TempFile(t, "likectl.yaml", string(text))}
}

func (s *service) run(t *testing.T, args ...string) string {
	t.Helper()
	return harness.Program{Bin: s.bin}.Run(t, append(args, s.flags(t)...)...)
}

func (s *service) importCatalog(t *testing.T) {
	t.Helper()
	s.importRows(t, "items", s.itemRows())
	s.importRows(t, "blocks", s.blockRows())
}

func (s *service) importRows(t *testing.T, kind string, rows []byte) {
	t.Helper()
	began := time.Now()
	s.run(t, "import", harness.TempFile(t, kind+".csv", string(rows)), "--kind", kind)
	t.Logf("imported the %s in %.1f s", kind, time.Since(began).Seconds())
}

// start replaces the running instances with n new ones.
func (s *service) start(t *testing.T, n int) {
	t.Helper()
	for _, old := range s.instances {
		require.NoError(t, old.Stop())
	}
	s.instances = nil
	for range n {
		s.instances = append(s.instances, s.serve(t, s.bin))
	}
	s.awaitHealth(t)
}

func (s *service) serve(t *testing.T, bin string, args ...string) *harness.Server {
	t.Helper()
	likectl := harness.Program{Bin: bin, Env: []string{"LIKECTL_LIMITS_ENABLED=true"}}
	return likectl.Serve(t, append(args, s.flags(t)...)...)
}

func (s *service) token(user int64, scope auth.Scope) string {
	token, _ := s.tokens.MintText(userID(user), scope, time.Hour) // without one, the oracle reports a 401
	return token
}

// awaitHealth waits until every instance has all its backends and an empty spool, and serves current feeds.
func (s *service) awaitHealth(t *testing.T) {
	t.Helper()
	for _, instance := range s.instances {
		harness.Await(t, patience, func() error { return s.health(t.Context(), instance.URL) })
	}
}

func (s *service) health(ctx context.Context, url string) error {
	ready := send(ctx, http.MethodGet, url+"/readyz", "", "")
	if ready.status != http.StatusOK || ready.Mode != 1 || ready.Spool.Operations > 0 {
		return fmt.Errorf("%s has not recovered: %s", url, ready.text)
	}
	page := readFeed(ctx, url, s.token(1, auth.User), []int64{1, 2, 3, 4, 5, 6})
	if page.stale || page.outcome() != whole {
		return fmt.Errorf("%s still serves degraded feeds: %s", url, page.text)
	}
	return nil
}

// awaitBackends waits until every instance reports all its backends as usable, a replica included.
func (s *service) awaitBackends(t *testing.T) {
	t.Helper()
	for _, instance := range s.instances {
		harness.Await(t, patience, func() error {
			ready := send(t.Context(), http.MethodGet, instance.URL+"/readyz", "", "")
			if strings.Contains(ready.text, `"ok":false`) {
				return fmt.Errorf("%s lacks a backend: %s", instance.URL, ready.text)
			}
			return nil
		})
	}
}

// awaitFilters waits for the scan of all edges with which a new service of tier 4 begins.
func (s *service) awaitFilters(t *testing.T) {
	t.Helper()
	built := regexp.MustCompile(`(?m)^likectl_filter_bytes [1-9]`)
	harness.Await(t, patience, func() error {
		for _, instance := range s.instances {
			metrics := send(t.Context(), http.MethodGet, instance.AdminURL+"/metrics", "", "")
			if built.MatchString(metrics.text) {
				return nil
			}
		}
		return errors.New("the Bloom filters are not built")
	})
}
