package multidb_test

import (
	"testing"

	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/suites/storetest"
)

func TestTransfer(t *testing.T) {
	storetest.RunTransfer(t, newRaw(t, spread(3), files(t, 3, sqlite.Open)))
}
