package tier4_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gocql/gocql"
	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/store/cassandra"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// The certificates have a DNS name and no address, and two of the nodes are only discovered.
func TestThreeSecuredNodes(t *testing.T) {
	longtest.Only(t, "cassandra")
	bin, cert, data := tiertest.Build(t), containers.NewCertificate(t, "localhost"), t.TempDir()
	nodes := containers.StartSecuredCassandra(t, cert)
	_, port, _ := net.SplitHostPort(nodes[0].Addr())
	file := filepath.Join(t.TempDir(), "tier4.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `
tier: 4
data: %q
ids: {users: text, items: text}
postgres: {dsn: %q}
redis: {addrs: [%q]}
kafka: {addrs: [%q], topic: secured, dead_letter_topic: secured-dead, partitions: 4, stripes: 4, replication: 1, min_isr: 1}
cassandra: {addrs: ["localhost:%s"], timeout: 5s, username: cassandra, password: cassandra, tls: true, ca_file: %q, cert_file: %[6]q, key_file: %q}
`, data, containers.SharedPostgres(t).Database(t), containers.StartRedis(t).Addr(), containers.SharedKafka(t).Addr(), port, cert.Cert, cert.Key), 0o600))
	cfg, err := config.Load(file, nil)
	require.NoError(t, err)
	c, err := cfg.CassandraStore()
	require.NoError(t, err)
	require.NoError(t, until(t.Context(), func() error { _, err := cassandra.SchemaUp(t.Context(), c); return err }))
	tiertest.Likectl(t, bin, nil, "schema", "up", "-c", file)
	admin := connect(t, c, nodes[0].Addr())
	t.Run("doctor", func(t *testing.T) { checkDoctor(t, cfg, admin) })

	s := tiertest.StartServer(t, bin, nil, "-c", file)
	token := tiertest.Likectl(t, bin, nil, "token", "--user", "backend", "--scope", "service", "-c", file)
	call := func(method, path, body, want string) error {
		r, err := http.NewRequestWithContext(t.Context(), method, s.URL+"/v1/"+path, strings.NewReader(body))
		require.NoError(t, err)
		r.Close, r.Header["Authorization"] = true, []string{"Bearer " + token}
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer func() { require.NoError(t, response.Body.Close()) }()
		if text, _ := io.ReadAll(response.Body); response.StatusCode > http.StatusAccepted || !strings.Contains(string(text), want) {
			return fmt.Errorf("%s: %d %s, want %s", path, response.StatusCode, text, want)
		}
		return nil
	}
	const users = 20 // so that each node is the first replica of some
	round := func(item string) {
		for u := range users {
			body := fmt.Sprintf(`{"item_type":"post","item_id":%q,"user_id":"user-%d"}`, item, u)
			require.NoError(t, until(t.Context(), func() error { return call(http.MethodPost, "like", body, "") }))
		}
		of := "?item_type=post&item_id=" + item
		require.NoError(t, until(t.Context(), func() error { return call(http.MethodGet, "count"+of, "", fmt.Sprintf(`"likes":%d`, users)) }))
		for u := range users {
			require.NoError(t, until(t.Context(), func() error { return call(http.MethodGet, "likers"+of, "", fmt.Sprintf(`"user-%d"`, u)) }))
		}
	}
	round("healthy")

	// A node derives the delay of its speculative retries from the reads that it has coordinated, every 5 seconds. Until
	// then, each read that goes to a hung replica waits for 2.5 seconds.
	for u, began := 0, time.Now(); time.Since(began) < 11*time.Second; u++ {
		require.NoError(t, call(http.MethodGet, fmt.Sprint("me/likes?user_id=user-", u%users), "", "healthy"))
	}

	for n, node := range nodes {
		node.Pause(t)
		for u := range users { // at once, before gossip has noticed, and without a second try
			require.NoError(t, call(http.MethodGet, fmt.Sprint("me/likes?user_id=user-", u), "", "healthy"))
		}
		round(fmt.Sprint("paused-", n))
		t.Logf("likes were counted and listed without node %d", n)
		node.Unpause(t)
		require.NoError(t, until(t.Context(), func() (err error) { // each node coordinates one, and must see the others
			for range nodes {
				err = errors.Join(err, admin.Query("SELECT user_id FROM likectl.user_likes WHERE user_id = 0").Consistency(gocql.All).Exec())
			}
			return err
		}))
	}
	tiertest.Likectl(t, bin, nil, "reconcile", "--all", "--dry-run", "--admin", s.AdminURL, "--data", data)
}

func connect(t *testing.T, c cassandra.Config, addr string) *gocql.Session {
	cluster := gocql.NewCluster(addr)
	cluster.Port, cluster.ReconnectInterval, c.TLS.ServerName = int(netip.MustParseAddrPort(addr).Port()), time.Second, "localhost"
	cluster.SslOpts, cluster.Authenticator = &gocql.SslOptions{Config: c.TLS}, gocql.PasswordAuthenticator{Username: c.Username, Password: c.Password}
	admin, err := cluster.CreateSession()
	require.NoError(t, err)
	t.Cleanup(admin.Close)
	return admin
}

func checkDoctor(t *testing.T, good config.Config, admin *gocql.Session) {
	for _, cql := range []string{"CREATE ROLE reader WITH LOGIN = true AND PASSWORD = 'cassandra'", "GRANT SELECT ON KEYSPACE likectl TO reader"} {
		require.NoError(t, admin.Query(cql).Exec())
	}
	for want, change := range map[string]func(*config.Cassandra){
		"^OK .* 3 nodes":                 func(*config.Cassandra) {},
		"^FAIL .* no MODIFY permission":  func(c *config.Cassandra) { c.Username = "reader" },
		"^FAIL .* cassandra.server_name": func(c *config.Cassandra) { c.ServerName = "another.test" },
		"^FAIL ":                         func(c *config.Cassandra) { c.CertFile, c.KeyFile = "", "" },
	} {
		cfg := good
		change(&cfg.Cassandra)
		require.Regexp(t, want, findings(t, cfg)["cassandra"])
	}
}
