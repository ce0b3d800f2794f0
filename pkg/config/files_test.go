package config

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const text = "# café\r\nevents: {retention: 7d}\r\nitems:\r\n  types: {BlogPost: 4}\r\n"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	for name, content := range map[string]string{
		"config": text, "likectl.conf": text, "c.YAML": "\ufeff" + text, "c.yaml.txt": wide, "c.yml": "---\n# caf\xe9\n" + text + "---\n",
		"c.json": "\ufeff" + `{"events": {"retention": "7d"}, "items": {"types": {"BlogPost": 4}}}`,
	} {
		file := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		cfg, err := Load(file, nil)
		require.NoError(t, err, name)
		require.Equal(t, 7*24*time.Hour, cfg.Events.Retention, name)
		require.Equal(t, map[string]int{"BlogPost": 4}, cfg.Items.Types, name)
	}
	for content, want := range map[string]string{
		"limts: {}": "limts: there is no such key", "limts:": "limts: there is no such key", "tier: 1\n---\ntier: 2": "one YAML document",
		"items: {types: {Post: 1, post: 2}}": "items.types", "redis: {addrs: ['redis://:hunter2@h:1']}": "is a URL",
		"redis: {ca_file: ca.pem}": "redis.tls: is false", "postgres: {schema: 'a b'}": "postgres.schema", "http: {base_path: likes/}": "http.base_path",
		"limits: {like: [{limit: 2, window: 1s, burst: 3}]}": "burst 3", "filter: {max_bytes: 1}": "filter.max_bytes: is too small",

		"http:\n\tgzip: true": "line 2 is indented with a tab", "tier:\u00a01\ndata: d": "line 1 has a non-breaking space", "```yaml\ntier: 1\n```": "code fence",
	} {
		_, err := Load(write(t, content), nil)
		require.ErrorContains(t, err, want, content)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestDurationsAsPeopleWriteThem(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"7d": 7 * day, "2w": 14 * day, "1d12h": 36 * time.Hour, "1.5D": 36 * time.Hour, "30 days": 30 * day, "90 min": 90 * time.Minute, "1 hour 30 secs": 3630 * time.Second,
		"1M": 0, "1 month": 0, "1y": 0, "d": 0, "7": 0, "7d5": 0, "-1d": 0, "999999999d": 0,
	} {
		cfg, err := Load(write(t, "events: {retention: "+text+"}"), nil)
		if want == 0 {
			require.ErrorContains(t, err, "events.retention", text)
			continue
		}
		require.NoError(t, err, text)
		require.Equal(t, want, cfg.Events.Retention, text)
	}
}

// Earlier versions put the name into lower case, in the store and for clients.
func TestAnItemTypeWithCapitalsKeepsItsOldName(t *testing.T) {
	cfg, err := Load(write(t, "items: {types: {BlogPost: 4}}"), nil)
	require.NoError(t, err)
	types, err := cfg.ItemTypes()
	require.NoError(t, err)
	require.Equal(t, []string{"BlogPost"}, types.Names())
	for _, name := range []string{"BlogPost", "blogpost"} {
		n, _ := types.Type(name)
		require.Equal(t, likes.ItemType(4), n, name)
	}
	added, err := store.NewItemTypes(map[string]likes.ItemType{"blogpost": 4}, map[string]likes.ItemType{"BlogPost": 4})
	require.NoError(t, err)
	require.Empty(t, added)
}

func TestVariablesOfKubernetesServicesAreIgnored(t *testing.T) {
	for name, value := range map[string]string{
		"LIKECTL_PORT": "tcp://10.0.0.11:8080", "LIKECTL_SERVICE_HOST": "10.0.0.11", "LIKECTL_SERVICE_PORT": "8080", "LIKECTL_SERVICE_PORT_HTTP": "8080",
		"LIKECTL_PORT_8080_TCP": "tcp://10.0.0.11:8080", "LIKECTL_PORT_8080_TCP_ADDR": "10.0.0.11", "LIKECTL_REDIS_PORT": "tcp://10.0.0.12:6379",
		"LIKECTL_POSTGRES_RW_SERVICE_HOST": "10.0.0.13",
	} {
		t.Setenv(name, value)
	}
	_, err := Load("", nil)
	require.NoError(t, err)
	t.Setenv("LIKECTL_PORT", "8080")
	_, err = Load("", nil)
	require.ErrorContains(t, err, "LIKECTL_PORT: sets nothing")
}

func TestTheSchemaReachesEveryKindOfDSN(t *testing.T) {
	for _, dsn := range []string{"postgres://u:p@a,b/d", "postgresql://u:p@h/d?sslmode=disable", "postgres://u:p@h/d?search_path=x", "host=h user=u password=p dbname=d"} {
		cfg, err := Load("", map[string]any{"postgres.schema": "likes", "postgres.dsn": dsn, "postgres.replica_dsn": dsn})
		require.NoError(t, err)
		require.Equal(t, cfg.Postgres.DSN, cfg.Postgres.ReplicaDSN)
		parsed, err := pgx.ParseConfig(cfg.Postgres.DSN.Reveal())
		require.NoError(t, err)
		require.Equal(t, []string{"likes", "p", "d"}, []string{parsed.RuntimeParams["search_path"], parsed.Password, parsed.Database}, dsn)
	}
}

func TestTheLanesFitTheConnections(t *testing.T) {
	for yaml, lanes := range map[string]int{
		"tier: 1":                            16,
		"tier: 1\nwrite: {lanes: 1}":         1,
		"tier: 3\naggregate: {lanes: 8}":     8,
		"tier: 3\npostgres: {max_conns: 8}":  2,
		"tier: 1\npostgres: {max_conns: 16}": 10,
	} {
		cfg, err := Load(write(t, yaml), nil)
		require.NoError(t, err, yaml)
		require.Equal(t, lanes, cfg.Lanes(), yaml)
	}
}

func TestPreflightFindsWhatStoresAndFilesRefuse(t *testing.T) {
	for yaml, key := range map[string]string{
		"postgres: {dsn: 'postgres://h:port/d'}":                               "postgres.dsn",
		"redis: {counter_ttl: 1s}":                                             "redis",
		"kafka: {dead_letter_topic: 'a b'}":                                    "kafka",
		"kafka: {tls: true, cert_file: c.pem}":                                 "kafka",
		"abuse: {reputation: {file: nowhere}}":                                 "abuse",
		"visibility: {authorizer: {url: 'https://a.example', token_file: no}}": "visibility.authorizer",
	} {
		cfg, err := Load(write(t, "tier: 3\n"+yaml), nil)
		require.NoError(t, err, yaml)
		problems := cfg.Preflight(t.Context())
		require.Len(t, problems, 1, yaml)
		require.Equal(t, key, problems[0].Key)
	}
	for _, file := range []string{example, example2, example3} {
		cfg, err := Load(file, nil)
		require.NoError(t, err)
		require.Empty(t, cfg.Preflight(t.Context()))
	}
}
