package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAWrongVariableLeadsToTheRightSetting(t *testing.T) {
	for name, want := range map[string]string{
		"DATABASE_URL": "LIKECTL_POSTGRES_DSN", "DSN": "LIKECTL_POSTGRES_DSN", "REDIS_URI": "LIKECTL_REDIS_URL", "PORT": "LIKECTL_LISTEN",
		"JWT_SECRET": "LIKECTL_SECRET", "COUNTERS_STAR_ID": "into LIKECTL_COUNTERS",
		"CHANGES_WEBHOOKS_0_URL": "into LIKECTL_CHANGES_WEBHOOKS",
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("LIKECTL_"+name, `{"star":{"id":20,"kind":"set"}}`)
			_, err := Load("", nil)
			require.ErrorContains(t, err, want)
			require.NotContains(t, err.Error(), "mistakes")
		})
	}
}
