package sqlite_test

import (
	"testing"

	"likectl/pkg/store/storetest"
)

func TestJournal(t *testing.T) {
	t.Parallel()
	storetest.RunJournal(t, newRaw(t), 20_000)
}
