package service

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
)

func TestAReceiptNamesTheLogInTheDataFolder(t *testing.T) {
	cfg := config.Default()
	cfg.Data = t.TempDir()
	tier := newTier(cfg, Options{})
	require.Zero(t, tier.newRemains().InLog(t.Context()))
	require.NoError(t, os.Mkdir(filepath.Join(tier.Config.Data, logFolder), 0o700))
	found := tier.newRemains().InLog(t.Context())
	require.Contains(t, found.Remains, "in the data folder's log")
	require.Equal(t, tier.Config.Kafka.Retention, found.AtMost)
}
