package doctor

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	driver "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	all := make(map[string]string)
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		require.NoError(t, err)
		all[e.Name()] = string(text)
	}
	return all
}

func TestADamagedPageIsFoundAndNoFileChanges(t *testing.T) {
	cfg := embedded(t)
	require.NoError(t, os.Remove(filepath.Join(cfg.Data, "lock")))
	before := contents(t, cfg.Data)
	require.Empty(t, worse(t, Run(t.Context(), cfg, 1)))
	require.Equal(t, before, contents(t, cfg.Data))

	const page = 4096
	file := []byte(before["likes.db"])
	copy(file[3*page:], bytes.Repeat([]byte{0xff}, page))
	require.NoError(t, os.WriteFile(datadir.DatabaseIn(cfg.Data), file, 0o600))
	require.Equal(t, map[string]State{"sqlite": Fail}, worse(t, Run(t.Context(), cfg, 1)))
}

func TestEveryKeySourceIsRead(t *testing.T) {
	public, _, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/keys" {
			http.NotFound(w, r)
			return
		}
		_, _ = fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"a","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public))
	}))
	defer provider.Close()
	cfg := embedded(t)
	for i, k := range []config.AuthKey{
		{JWKSURL: provider.URL + "/keys", Alg: "EdDSA"},
		{JWKSURL: provider.URL + "/keys", Alg: "RS256"},
		{JWKSURL: provider.URL + "/moved", Alg: "EdDSA"},
		{File: "nowhere.pem", Alg: "EdDSA"},
	} {
		k.Issuer, k.Audience, k.Scopes = fmt.Sprint(i), "likes", []string{"user"}
		cfg.Auth.Keys = append(cfg.Auth.Keys, k)
	}
	r := Run(t.Context(), cfg, 1)
	require.Equal(t, OK, states(t, r)["auth.keys[0]"])
	require.Equal(t, map[string]State{"auth.keys[1]": Fail, "auth.keys[2]": Fail, "configuration auth.keys": Fail}, worse(t, r))
}

func TestPostgresAsServicesRunIt(t *testing.T) {
	server := containers.StartPostgres(t, "fsync=off", "full_page_writes=off", "neon.timeline_id=0123")
	admin := migrated(t, server)
	conn, err := pgx.Connect(t.Context(), admin)
	require.NoError(t, err)
	defer func() { _ = conn.Close(context.Background()) }()
	cfg := remote(t, admin)
	after := func(statements string) map[string]State {
		_, err := conn.Exec(t.Context(), statements)
		require.NoError(t, err)
		return worse(t, Run(t.Context(), cfg, 1))
	}
	require.Empty(t, after("select 1"), "Neon's storage makes commits durable")
	var recorded bool
	require.NoError(t, conn.QueryRow(t.Context(), "select history is not null from likectl_meta").Scan(&recorded))
	require.False(t, recorded, "doctor writes nothing")
	require.Equal(t, map[string]State{"postgres grants": Warn}, after("create role anon; grant all on edges to anon"))
	require.Equal(t, map[string]State{"item types": Fail}, after("drop owned by anon; insert into item_types values ('post', 9)"))

	cfg.Tier, cfg.Postgres.DSN = 2, config.Secret(strings.Replace(admin, "postgres:likectl", "app:likectl", 1))
	require.Equal(t, map[string]State{"postgres timeline": Warn}, after(`delete from item_types; create role app login password 'likectl';
		grant all on all tables in schema public to app; revoke execute on function pg_walfile_name from public`))
	require.Equal(t, Fail, after("revoke update on edges from app")["postgres privileges"])
	require.Equal(t, Fail, after("revoke execute on function pg_postmaster_start_time from public")["postgres session"])
}

func TestHostedKafkaWithACLsAndAPrivateAuthority(t *testing.T) {
	longtest.Only(t, "commands")
	pki := containers.NewCertificate(t)
	admin, secured := containers.StartKafkaWithACLs(t, pki)
	transport := &driver.Transport{}
	defer transport.CloseIdleConnections()
	allow := func(operation driver.ACLOperationType) {
		r, err := (&driver.Client{Addr: driver.TCP(admin.Addr()), Transport: transport}).CreateACLs(t.Context(), &driver.CreateACLsRequest{ACLs: []driver.ACLEntry{{
			ResourceType: driver.ResourceTypeTopic, ResourceName: "*", ResourcePatternType: driver.PatternTypeLiteral,
			Principal: "User:CN=likectl", Host: "*", Operation: operation, PermissionType: driver.ACLPermissionTypeAllow,
		}}})
		require.NoError(t, err)
		require.NoError(t, r.Errors[0])
	}
	cfg := withLog(t, secured)
	cfg.Roles, cfg.Kafka.TLS = []string{config.RoleAPI}, true
	finds := func(want map[string]State) {
		t.Helper()
		got := worse(t, Run(t.Context(), cfg, 1))
		for end := time.Now().Add(time.Minute); !maps.Equal(want, got) && time.Now().Before(end); { // brokers apply changes a moment later
			got = worse(t, Run(t.Context(), cfg, 1))
		}
		require.Equal(t, want, got)
	}
	serveRefuses := func(why string) {
		t.Helper()
		c := cfg.Kafka.Store()
		c.Create = true
		_, err := kafka.Open(t.Context(), c)
		require.ErrorIs(t, err, likes.ErrInvalid)
		require.ErrorContains(t, err, why)
	}
	finds(map[string]State{"kafka": Fail})
	serveRefuses("x509")
	cfg.Kafka.CAFile, cfg.Kafka.CertFile, cfg.Kafka.KeyFile = pki.Cert, pki.Cert, pki.Key
	finds(map[string]State{"kafka": Fail})
	serveRefuses("Authorization")

	allow(driver.ACLOperationTypeDescribe)
	const topic = "kafka topic likes"
	finds(map[string]State{topic: Fail})
	serveRefuses("grant this user Create")

	c := withLog(t, admin.Addr()).Kafka.Store()
	c.Create = true
	log, err := kafka.Open(t.Context(), c)
	require.NoError(t, err)
	defer func() { require.NoError(t, log.Close()) }()
	set(t, admin.Addr(), "cleanup.policy", "compact")
	finds(map[string]State{topic: Warn, topic + " read": Fail, topic + " write": Fail, topic + " settings": Warn})
	allow(driver.ACLOperationTypeRead)
	allow(driver.ACLOperationTypeWrite)
	allow(driver.ACLOperationTypeDescribeConfigs)
	finds(map[string]State{topic: Warn, topic + " durability": Fail})
	bounds, err := log.Bounds(t.Context())
	require.NoError(t, err)
	require.Zero(t, bounds[0], "doctor appends nothing")
}
