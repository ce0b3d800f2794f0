package apptest

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

func TestThePythonExamples(t *testing.T) {
	longtest.Program(t, "python3")
	pytest, err := exec.CommandContext(t.Context(), filepath.Join(tiertest.Root(t), "testcontainers/scripts/tools.sh"), "pytest").Output()
	if err != nil {
		longtest.Lacks(t, "pytest, which `testcontainers/scripts/tools.sh pytest` failed to install")
	}
	p := newProject(t)
	for _, name := range []string{"like_token.py", "likes.py", "conftest.py", "test_likes.py"} {
		p.write(name, example(t, name))
	}
	p.add("test_mistakes.py")
	require.Contains(t, p.run(strings.TrimSpace(string(pytest))), " 6 passed")
	require.Empty(t, p.services())
}
