package main

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestRules(t *testing.T) {
	for _, c := range []struct{ file, code, want string }{
		{"pkg/jobs/a.go", `import "likectl/pkg/store"`, ""},
		{"pkg/store/a_test.go", `import "likectl/pkg/jobs"`, ""},
		{"pkg/store/a_test.go", `import "likectl/testcontainers"`, ""},
		{"pkg/likectl/inprocess/a.go", `import "likectl/tiers/tier1"`, ""},
		{"pkg/likectl/inprocess/a.go", `import "likectl/tiers/tier2"`, "pkg/likectl/inprocess imports tiers/tier2"},
		{"pkg/store/sub/a.go", `import "likectl/pkg/jobs/export"`, "pkg/store/sub imports pkg/jobs/export"},
		{"pkg/store/a_test.go", `import "likectl/tiers"`, "pkg/store imports tiers"},
		{"tiers/a.go", `import "likectl/migrate"`, "tiers imports migrate"},
		{"migrate/a.go", `import "likectl/cmd/internal/service"`, "migrate imports cmd/internal/service"},
		{"cmd/internal/cli/a.go", `import "likectl/cmd/internal/server"`, "cmd/internal/cli imports cmd/internal/server"},
		{"pkg/stores/a.go", "var v int", "pkg/stores is in no layer"},
	} {
		root := fstest.MapFS{
			"benchmarks/empty": {}, "cmd/empty": {}, "migrate/empty": {}, "pkg/empty": {}, "tiers/empty": {},
			c.file: {Data: []byte("package p; " + c.code)},
		}
		all, err := parse(root)
		require.NoError(t, err)
		if err := checkLayers(all); c.want == "" {
			require.NoError(t, err, c.file)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
}
