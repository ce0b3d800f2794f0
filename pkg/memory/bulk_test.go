package memory_test

import (
	"testing"

	"likectl/pkg/memory"
	"likectl/pkg/store/storetest"
)

func TestBulk(t *testing.T) { storetest.RunBulk(t, memory.New(), memory.New()) }
