package sqlite_test

import (
	"path/filepath"
	"testing"

	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/memory"
)

func TestBulk(t *testing.T) {
	storetest.RunBulk(t, open(t, filepath.Join(t.TempDir(), "likes.db")), memory.New())
}
