package memory_test

import (
	"testing"

	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/memory"
)

func TestCatalog(t *testing.T) {
	storetest.RunCatalog(t, func(testing.TB) storetest.Catalog { return storetest.CatalogOfMemory(memory.New()) })
	storetest.RunErasedCatalog(t, func(testing.TB) storetest.ErasableCatalog { return memory.New() })
}
