package postgres_test

import (
	"testing"

	"likectl/pkg/store/storetest"
	containers "likectl/testcontainers"
)

func TestTransfer(t *testing.T) {
	server := containers.SharedPostgres(t)
	for _, s := range []storetest.Transferring{newRaw(t, server), newCached(t, server)} {
		storetest.RunTransfer(t, s)
	}
}
