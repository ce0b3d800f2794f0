package memory_test

import (
	"testing"

	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/memory"
)

func TestBulk(t *testing.T) { storetest.RunBulk(t, memory.New(), memory.New()) }
