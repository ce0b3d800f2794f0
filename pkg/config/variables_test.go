package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAWrongVariableLeadsToTheRightSetting(t *testing.T) {
	for name, want := range map[string]string{
		"DATABASE_URL": "LIKECTL_POSTGRES_DSN", "DSN": "LIKECTL_POSTGRES_DSN", "REDIS_URL": "LIKECTL_REDIS_ADDRS", "PORT": "LIKECTL_LISTEN",
		"JWT_SECRET": "LIKECTL_SECRET", "COUNTERS": "needs a file", "COUNTERS_STAR_ID": "needs a file", "ITEMS_TYPES": "needs a file",
		"AUTH_KEYS": "needs a file", "CHANGES_WEBHOOKS_0_URL": "needs a file",
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("LIKECTL_"+name, `{"star":{"id":20,"kind":"set"}}`)
			_, err := Load("", nil)
			require.ErrorContains(t, err, want)
			require.NotContains(t, err.Error(), "mistakes")
		})
	}
}
