package main

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestRules(t *testing.T) {
	for _, c := range []struct{ file, code, want string }{
		{"pkg/low/a_test.go", `import "likectl/pkg/high"`, ""},
		{"pkg/lowtest/a.go", `import "likectl/pkg/high"`, ""},
		{"pkg/high/a.go", `import "likectl/pkg/low"`, ""},
		{"pkg/low/sub/a.go", `import "likectl/pkg/high"`, "pkg/low/sub (group 1) imports pkg/high (group 2)"},
		{"pkg/lower/a.go", "", "pkg/lower is in no group"},
	} {
		root := fstest.MapFS{
			"migrate/empty": {}, "pkg/empty": {}, "tiers/empty": {},
			architectureFile: {Data: []byte("| 1. Low | types | `low` |\n| 2. High | routes | `high`, `likectl` |\n")},
			c.file:           {Data: []byte("package p; " + c.code)},
		}
		all, err := parse(root)
		require.NoError(t, err)
		if err := checkGroups(root, all); c.want == "" {
			require.NoError(t, err, c.file)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
}
