package sqlite_test

import (
	"testing"

	"likectl/testcontainers/suites/storetest"
)

func TestJournal(t *testing.T) {
	t.Parallel()
	storetest.RunJournal(t, newRaw(t), 20_000)
}
