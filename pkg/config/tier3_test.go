package config

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// grown has a database that came later and has no slots yet.
const grown = `[{dsn: "host=a", slots: "0-255"}, {dsn: "host=b"}]`

func TestClusters(t *testing.T) {
	for _, c := range []struct{ clusters, says string }{
		{`[{dsn: "host=a"}, {dsn: "host=b"}]`, ""},
		{`[{dsn: "host=a"}]`, ""},
		{grown, ""},
		{`[{dsn: "host=a", slots: "0-9,200-255"}, {dsn: "host=b", slots: "10-199"}]`, ""},
		{`[{dsn: "host=a", slots: "0-9"}, {dsn: "host=b"}]`, "postgres.clusters: slot 10 is given to no database"},
		{`[{dsn: "host=a", slots: "0-9"}, {dsn: "host=b", slots: "11-255"}]`, "postgres.clusters: slot 10 is given to no database"},
		{`[{dsn: "host=a", slots: "0-10"}, {dsn: "host=b", slots: "10-255"}]`, "slot 10 is given to two databases, 0 and 1"},
		{`[{dsn: "host=a", slots: "0-256"}]`, "want ranges within 0-255"},
		{`[{slots: "0-255"}]`, "postgres.clusters: [0] has no dsn"},
		{`[{dsn: "host=hush"}, {dsn: "host=hush"}]`, "postgres.clusters: [1] has the dsn of [0]"},
		{`[{dsn: "host=a", slot: "0-255"}]`, "there is no such key"},
	} {
		got, err := Load(write(t, "tier: 3\npostgres: {clusters: "+c.clusters+"}"), nil)
		if c.says == "" {
			require.NoError(t, err, c.clusters)
			slots, err := got.Postgres.Slots()
			require.NoError(t, err)
			if c.clusters != grown {
				require.Equal(t, len(got.Postgres.DSNs()), slots.Databases())
			}
			continue
		}
		require.ErrorIs(t, err, likes.ErrInvalid, c.clusters)
		require.ErrorContains(t, err, c.says, c.clusters)
		require.NotContains(t, err.Error(), "hush")
	}
}

func TestSecretsOfClustersAreNeverPrinted(t *testing.T) {
	e, err := Explain(write(t, `{tier: 3, postgres: {clusters: [{dsn: "postgres://u:hunter2@h/d"}]}}`), nil)
	require.NoError(t, err)
	require.Empty(t, e.Problems)
	seen := false
	for _, s := range e.Settings {
		text, err := json.Marshal(s)
		require.NoError(t, err)
		require.NotContains(t, string(text)+s.Text()+fmt.Sprintf("%v %+v", s, s), "hunter2", s.Key)
		seen = seen || s.Key == "postgres.clusters[0].dsn"
	}
	require.True(t, seen)
	require.Equal(t, "postgres://u:hunter2@h/d", e.Config.Postgres.DSNs()[0].Reveal())
}
