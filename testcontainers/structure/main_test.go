package main

import (
	"errors"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestRules(t *testing.T) {
	for _, c := range []struct{ file, code, want string }{
		{"pkg/low/a.go", "type Old struct{ Kept, hidden int }; func f() { var Local int }; func (own) String()", ""},
		{"pkg/low/a.go", "func New(); const A, b = 1, 2", "pkg/low A New\n"},
		{"pkg/low/a.go", "type Old[T any] struct{ Field int; *sync.Mutex }; func (*Old[T]) Method()", "pkg/low.Old Field Method Mutex\n"},
		{"pkg/low/a_test.go", `import "likectl/pkg/high"; func New()`, ""},
		{"pkg/lowtest/a.go", "func New()", ""},
		{"tiers/internal/x/a.go", "func New()", ""},
		{"pkg/likectl/sub/a.go", "func New()", ""},
		{"pkg/high/a.go", `import "likectl/pkg/low"`, ""},
		{"pkg/low/sub/a.go", `import "likectl/pkg/high"`, "pkg/low/sub (group 1) imports pkg/high (group 2)"},
		{"pkg/lower/a.go", "", "pkg/lower is in no group"},
	} {
		root := fstest.MapFS{
			"migrate/empty": {}, "pkg/empty": {}, "tiers/empty": {},
			architectureFile: {Data: []byte("| 1. Low | types | `low` |\n| 2. High | routes | `high`, `likectl` |\n")},
			exportedFile:     {Data: []byte("pkg/low Old\npkg/low.Old Kept\n")},
			c.file:           {Data: []byte("package p; " + c.code)},
		}
		all, err := parse(root)
		require.NoError(t, err)
		if err := errors.Join(checkGroups(root, all), checkExports(root, all)); c.want == "" {
			require.NoError(t, err, c.file)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
}
