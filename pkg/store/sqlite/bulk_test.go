package sqlite_test

import (
	"path/filepath"
	"testing"

	"likectl/pkg/memory"
	"likectl/pkg/store/storetest"
)

func TestBulk(t *testing.T) {
	storetest.RunBulk(t, open(t, filepath.Join(t.TempDir(), "likes.db")), memory.New())
}
