package config

import (
	"fmt"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func setVariables(t *testing.T, variables string) {
	t.Helper()
	for entry := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
}

func TestAVariableSetsNamesAndSectionsAsAFileDoes(t *testing.T) {
	const replaced = "counters: {old: {id: 30, kind: set}}\nitems: {types: {Song: 7}}"
	values := map[string]any{
		"counters":          `{"heart":{"id":10,"kind":"set"}}`,
		"items.types":       `{BlogPost: 4, song: 5}`,
		"limits.like":       `[{limit: 5, window: 1m}, {limit: 50, window: 1d}]`,
		"limits.service":    `[]`,
		"http.cors.origins": `["https://a.example"]`,
		"auth.keys":         `[{file: key.pem, alg: ES256, issuer: i, audience: a, scopes: [user]}]`,
	}
	want, err := Load(write(t, fmt.Sprintf("counters: %s\nitems: {types: %s}\nlimits: {like: %s, service: []}\nhttp: {cors: {origins: %s}}\nauth: {keys: %s}",
		values["counters"], values["items.types"], values["limits.like"], values["http.cors.origins"], values["auth.keys"])), nil)
	require.NoError(t, err)
	for key, value := range values {
		t.Setenv(variableOf(key), fmt.Sprint(value))
	}
	for _, file := range []string{"", write(t, replaced)} {
		got, err := Load(file, nil)
		require.NoError(t, err)
		want.file = file
		require.Equal(t, want, got)
	}
}

func TestABadVariableIsNamedAndNotRepeated(t *testing.T) {
	for variables, want := range map[string]string{
		`LIKECTL_COUNTERS=zq`:                                  "JSON",
		`LIKECTL_POSTGRES_CLUSTERS=[{"dsn":"zq"`:               "JSON",
		`LIKECTL_COUNTERS={"a":{"id":10,"knd":"set"}}`:         "no such key: knd",
		`LIKECTL_REDIS_URL=http://:zq@h`:                       "want redis://",
		`LIKECTL_REDIS_URL=redis://:1/zq@h`:                    "want redis://",
		`LIKECTL_REDIS_URL=redis://:zq@h/2`:                    "database 0",
		`LIKECTL_REDIS_URL=redis://h?password=zq`:              "parameters",
		`LIKECTL_REDIS_URL=redis://h LIKECTL_REDIS_ADDRS=h:1`:  "exclude each other",
		`LIKECTL_PLATFORM_ENV=true PORT=zq`:                    "PORT: want",
		`LIKECTL_PLATFORM_ENV=1 LIKECTL_TIER=2 REDIS_URL=zq:1`: "REDIS_URL: want redis://",
		`LIKECTL_METRICS_LISTEN=9464`:                          "metrics.listen: want",
		`LIKECTL_METRICS_LISTEN=127.0.0.1:9090`:                "metrics.listen: is the same",
	} {
		t.Run(want, func(t *testing.T) {
			setVariables(t, variables)
			_, err := Load("", nil)
			require.ErrorContains(t, err, want)
			requireNoPassword(t, "", nil)
		})
	}
}

func TestRedisByURL(t *testing.T) {
	for url, want := range map[string]string{
		"redis://cache":                   "[cache:6379]  own false",
		"rediss://app:zq%2F@[::1]:6380/0": "[[::1]:6380] app zq/ true",
		"redis://:zq@cache:1/?family=0":   "[cache:1]  zq false",
		"valkeys://zq@cache:1":            "[cache:1]  zq true",
	} {
		t.Setenv("LIKECTL_REDIS_URL", url)
		cfg, err := Load(write(t, "redis: {addrs: ['old:1'], password: own}"), nil)
		require.NoError(t, err)
		c := cfg.Redis.Store()
		require.Equal(t, want, fmt.Sprintf("%v %s %s %v", c.Addrs, c.Username, c.Password, c.TLS))
		requireNoPassword(t, "", nil)
	}
}

func TestAPlatformsVariablesNeedTheSwitch(t *testing.T) {
	const on = "LIKECTL_PLATFORM_ENV=true "
	for variables, want := range map[string]string{
		"":                                 "127.0.0.1:8080  []",
		on:                                 ":5000 postgres://db/a [cache:6379]",
		on + "LIKECTL_LISTEN=0.0.0.0:8080": "0.0.0.0:5000 postgres://db/a [cache:6379]", // as in the image
		on + "LIKECTL_EMBEDDED=true":       ":5000  []",
		on + "REDIS_URL=redis://cache/3":   ":5000 postgres://db/a []", // tier 1 needs none
		on + "LIKECTL_POSTGRES_DSN=postgres://own/b LIKECTL_REDIS_ADDRS=own:1": ":5000 postgres://own/b [own:1]",
	} {
		t.Run(variables, func(t *testing.T) {
			setVariables(t, "PORT=5000 DATABASE_URL=postgres://db/a REDIS_URL=redis://cache "+variables)
			cfg, err := Load("", nil)
			require.NoError(t, err)
			require.Equal(t, want, fmt.Sprintf("%s %s %v", cfg.Listen, cfg.Postgres.DSN.Reveal(), cfg.Redis.Addrs))
		})
	}
}

func TestAPlatformWithoutADatabaseIsRefused(t *testing.T) {
	setVariables(t, "LIKECTL_PLATFORM_ENV=true DATABASE_URL=")
	_, err := Load("", nil)
	require.ErrorContains(t, err, "DATABASE_URL")
}

func TestSQLiteBesideAPlatformsVariableWarns(t *testing.T) {
	for _, variable := range []string{"PORT=5000", "REDIS_URL=redis://cache", "DATABASE_URL=postgres://db/a"} {
		t.Run(variable, func(t *testing.T) {
			setVariables(t, variable)
			cfg, err := Load("", nil)
			require.NoError(t, err)
			require.Contains(t, cfg.StoreWarning(), "--platform-env")
		})
	}
}

func TestCapsFollowTheMemoryLimitUnlessSet(t *testing.T) {
	const limit = 200 << 20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	for _, file := range []string{"", example, example2} {
		c, err := Load(file, nil)
		require.NoError(t, err)
		full := c.Near.ItemBytes + c.Near.MaxBytes + 250*c.Visibility.MaxEntries + 8*150*c.Limits.MaxKeys + 300*c.Auth.Cache
		require.InDelta(t, limit/2, full, limit/10, file)
	}
	c, err := Load(write(t, fmt.Sprintf("near: {item_bytes: %d}", Default().Near.ItemBytes)), nil)
	require.NoError(t, err)
	require.Equal(t, Default().Near.ItemBytes, c.Near.ItemBytes)
}
