package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// requireNoPassword checks all that `config print` and `config validate` can show.
func requireNoPassword(t *testing.T, file string, overrides map[string]any) {
	t.Helper()
	e, err := Explain(file, overrides)
	shown := fmt.Sprint(err)
	if err == nil {
		shown = fmt.Sprint(e.Err())
		for _, s := range e.Settings {
			shown += "\n" + s.Key + " " + s.Text()
		}
	}
	for line := range strings.Lines(shown) {
		require.NotContains(t, line, "zq")
	}
}

func TestNoKeyShowsAMisplacedPassword(t *testing.T) {
	for _, value := range []string{
		"redis://default:zq@127.0.0.1:1", "rediss://zq@127.0.0.1", `"postgres://u:zq@127.0.0.1:1/db"`, "redis://:zq,zq/zq@zq zq@127.0.0.1:1",
		"u:zq@127.0.0.1:1", "zq@127.0.0.1:1", "127.0.0.1:1,password=zq,ssl=True", "host=127.0.0.1 Password = 'zq zq'", "https://u:zq@127.0.0.1:1",
		"https://u:zq#zq@127.0.0.1:1", "u:zq@tcp(127.0.0.1:1)/db",
	} {
		t.Run(value, func(t *testing.T) {
			all := map[string]any{}
			walk(reflect.ValueOf(Default()), "", func(key string, _ reflect.Value) { all[key] = value })
			requireNoPassword(t, "", all)
			requireNoPassword(t, "", map[string]any{
				"tier": 5, "region": "eu", "regions": []map[string]any{{"name": "eu", "redis": value, "kafka": value, "postgres": value}},
				"changes.webhooks": []map[string]any{{"url": value}}, "auth.keys": []map[string]any{{"jwks_url": value}, {"file": value}},
			})
		})
	}
}

func TestABrokenFileShowsNoPassword(t *testing.T) {
	for text, name := range map[string]string{
		"redis: {password: *zq}": "c.yaml", "redis: {password:zq}": "c.yaml", "redis:\n  password: {zq}": "c.yaml", "redis:\n  password: {{zq}}": "c.yaml",
		"postgres: {clusters: [{dsn=postgres://u:zq@h/db}]}": "c.yaml", "redis.password zq": "c.env", "[redis]\npassword = zq": "c.toml",
	} {
		t.Run("", func(t *testing.T) {
			file := filepath.Join(t.TempDir(), name)
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			requireNoPassword(t, file, nil)
		})
	}
}

func TestAMisreadDSNIsInvalid(t *testing.T) {
	const url = "postgres://u:zq@127.0.0.1:1/db?sslmode=disable"
	for dsn, valid := range map[string]bool{
		`"` + url + `"`: false, "'" + url + "'": false, " " + url: false, "psql '" + url + "'": false, "DATABASE_URL=" + url: false, "jdbc:" + url: false,
		"postgres://u:1/zq@h/db": false, "postgres://u:zq@zq@h/db": false, "postgres://u:zq%zq@h/db": false, "postgres://h/db&password=zq": false,
		"Host=h;Password=zq": false, "host=h,password=zq": false, "password=zq zq host=h": false, "password = zq port=x": false, `"host=h password=zq"`: false,

		url: true, "postgres://u%40corp:zq%2F@h,[::1]:2/db?options=-c%20a.b%3D1": true, "host=/run/pg@15 user=u@corp password='a://b:c@d'": true,
		"postgres:///db?user=u@corp&password=zq": true,
	} {
		t.Run(dsn, func(t *testing.T) {
			cfg, err := Load("", map[string]any{"postgres.dsn": dsn, "data": "/srv/likectl@1/data", "auth.issuer": "app@example.com"})
			require.NoError(t, err)
			problems := cfg.Preflight(t.Context())
			require.Equal(t, valid, len(problems) == 0, problems)
			require.NotContains(t, fmt.Sprint(problems), "zq")
		})
	}
}
