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
	assembly := newAssembly(cfg, Options{}, new(local))
	require.Zero(t, assembly.newRemains().InLog(t.Context()))
	require.NoError(t, os.Mkdir(filepath.Join(assembly.Config.Data, logFolder), 0o700))
	found := assembly.newRemains().InLog(t.Context())
	require.Contains(t, found.Remains, "in the data folder's log")
	require.Equal(t, assembly.Config.Kafka.Retention, found.AtMost)
}
