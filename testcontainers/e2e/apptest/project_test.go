package apptest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// project is an application's folder, on a machine that has likectl in its PATH.
type project struct {
	t        *testing.T
	dir, tmp string
	env      []string
}

func newProject(t *testing.T) *project {
	t.Helper()
	p := &project{t: t, dir: t.TempDir(), tmp: t.TempDir()}
	path := filepath.Dir(tiertest.Build(t)) + ":" + os.Getenv("PATH")
	// The last two are a developer's settings for another service. A test service that took them would not start.
	p.env = append(os.Environ(), "PATH="+path, "TMPDIR="+p.tmp, "LIKECTL_POSTGRES_DSN=postgres://127.0.0.1:1/dev", "LIKECTL_SECRET=dev")
	return p
}

// newModule adds likectl to a Go module, as docs/go.md says. It then installs the files' imports.
func newModule(t *testing.T, files map[string]string) *project {
	t.Helper()
	p := newProject(t)
	for name, text := range files {
		p.write(name, text)
	}
	p.run("go", "mod", "init", "example.com/shop")
	p.run("go", "mod", "edit", "-require", "likectl@v0.0.0", "-replace", "likectl="+tiertest.Root(t))
	p.run("go", "mod", "tidy")
	return p
}

// newNPMProject installs the package from its tarball, as docs/backend.md says.
func newNPMProject(t *testing.T) *project {
	t.Helper()
	longtest.Program(t, "npm")
	p := newProject(t)
	p.write("package.json", "{}")
	tarball := strings.TrimSpace(p.run("npm", "pack", "--silent", tiertest.Root(t)))
	p.run("npm", "install", "--offline", "--no-audit", "./"+tarball)
	return p
}

func (p *project) write(name, text string) {
	require.NoError(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
}

// add copies a file of testdata into the project.
func (p *project) add(name string) {
	text, err := os.ReadFile(filepath.Join("testdata", name))
	require.NoError(p.t, err)
	p.write(name, string(text))
}

func (p *project) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), program, args...)
	cmd.Dir = p.dir
	cmd.Env = p.env
	return cmd
}

func (p *project) run(program string, args ...string) string {
	p.t.Helper()
	out, err := p.command(program, args...).CombinedOutput()
	require.NoError(p.t, err, "%s %v:\n%s", program, args, out)
	return string(out)
}

// services returns the folders of the project's test services.
func (p *project) services() []string {
	folders, _ := filepath.Glob(filepath.Join(p.tmp, "likectl-test-*")) // the pattern is valid
	return folders
}

// example returns a named file of the manual.
func example(t *testing.T, name string) string {
	t.Helper()
	var manual []byte
	for _, page := range []string{"test-your-app.md", "backend.md"} {
		text, err := os.ReadFile("../../../docs/" + page)
		require.NoError(t, err)
		manual = append(manual, text...)
	}
	found := regexp.MustCompile(`(?s)\n(?://|#) ` + regexp.QuoteMeta(name) + "\n(.*?)```").FindSubmatch(manual)
	require.NotNil(t, found, name)
	return string(found[1])
}

func TestTheGoExamplePassesAtEveryTier(t *testing.T) {
	longtest.Only(t, "apps")
	p := newModule(t, map[string]string{"likes_test.go": example(t, "likes_test.go")})
	out := p.run("go", "test", "-vet=off", "-v", "-count=5")
	require.Equal(t, 5*4, strings.Count(out, "--- PASS: TestAUserCountsOnce/tier_"), out)
}

func TestTheNodeExamplePassesAtEveryTier(t *testing.T) {
	p := newNPMProject(t)
	p.write("likes.test.mjs", example(t, "likes.test.mjs"))
	for range longtest.Pick(1, 5) {
		require.Contains(t, p.run("node", "--test", "--test-reporter=tap"), "# pass 4\n")
	}
	require.Empty(t, p.services())
}

func TestTheClientsGainNoDependency(t *testing.T) {
	modules := func(pkg string) []string {
		out, err := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", pkg).Output()
		require.NoError(t, err)
		return strings.Fields(string(out))
	}
	client := modules("likectl/pkg/likectl")
	require.NotContains(t, client, "github.com/testcontainers/testcontainers-go")
	require.Subset(t, client, modules("likectl/pkg/likectl/likectltest"))

	files, err := filepath.Glob("../../../sdk/dist/*.js")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		needsNode := regexp.MustCompile(`"node:|/testing\.js"`).Match(text)
		require.Equal(t, filepath.Base(file) == "testing.js", needsNode, file)
	}
}
