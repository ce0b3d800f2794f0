package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// In the guide to the suites, a test's name follows that of its folder.
func TestTheTestsOfTheGuaranteesExist(t *testing.T) {
	page, err := os.ReadFile("../testcontainers/README.md")
	require.NoError(t, err)
	folder, found := "", 0
	for _, m := range regexp.MustCompile("`(\\w+/[\\w/]+|Test\\w+)`").FindAllStringSubmatch(string(page), -1) {
		if !strings.HasPrefix(m[1], "Test") {
			folder = m[1]
			continue
		}
		files, err := filepath.Glob(filepath.Join("..", folder, "*_test.go"))
		require.NoError(t, err)
		before := found
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			found += strings.Count(string(text), "\nfunc "+m[1]+"(")
		}
		require.Greater(t, found, before, "%s has no %s", folder, m[1])
	}
	require.Positive(t, found)
}
