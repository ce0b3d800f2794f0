package sqlite_test

import (
	"path/filepath"
	"testing"

	"likectl/testcontainers/suites/storetest"
)

func TestTransfer(t *testing.T) {
	storetest.RunTransfer(t, open(t, filepath.Join(t.TempDir(), "likes.db")))
}
