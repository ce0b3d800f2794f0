package postgres_test

import (
	"testing"

	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
)

func TestTransfer(t *testing.T) {
	server := containers.SharedPostgres(t)
	for _, s := range []storetest.Transferring{newRaw(t, server), newCached(t, server)} {
		storetest.RunTransfer(t, s)
	}
}
