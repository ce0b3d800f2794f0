// Package docs holds the manual and the tests that keep its links working.
package docs

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	repository = os.DirFS("..")

	fenced      = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	inlineCode  = regexp.MustCompile("`[^`\n]*`")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
	mention     = regexp.MustCompile(`(?:^|[\s("])(docs/[\w-]+\.md(?:#[\w-]+)?)`)
)

func TestRelativeLinksResolve(t *testing.T) {
	checked := 0
	for _, file := range files(t, "*.md") {
		for _, m := range link.FindAllStringSubmatch(inlineCode.ReplaceAllString(prose(t, file), ""), -1) {
			target := m[1]
			switch {
			case strings.Contains(target, ":"):
				continue
			case strings.HasPrefix(target, "#"):
				target = file + target
			default:
				target = path.Join(path.Dir(file), target)
			}
			requireTarget(t, file, target)
			checked++
		}
	}
	require.NotZero(t, checked)
}

// Error messages, comments and configuration files send readers to pages too.
func TestPagesMentionedInCodeExist(t *testing.T) {
	for _, file := range files(t, "*.go", "*.y*ml", "*.sh") {
		for _, m := range mention.FindAllStringSubmatch(read(t, file), -1) {
			requireTarget(t, file, m[1])
		}
	}
}

// requireTarget checks a path from the repository's root, with an optional anchor.
func requireTarget(t *testing.T, from, target string) {
	t.Helper()
	file, anchor, _ := strings.Cut(target, "#")
	_, err := fs.Stat(repository, file)
	require.NoError(t, err, "%s links to %s", from, target)
	if anchor == "" {
		return
	}
	var anchors []string
	for _, m := range heading.FindAllStringSubmatch(prose(t, file), -1) {
		anchors = append(anchors, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	require.Contains(t, anchors, anchor, "%s links to %s", from, target)
}

// files lists the files whose names match a pattern. It skips hidden directories, and the
// temporary demo files that the commands in the manual create.
func files(t *testing.T, patterns ...string) (found []string) {
	t.Helper()
	require.NoError(t, fs.WalkDir(repository, ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // other tests create and remove directories meanwhile
		}
		if d.IsDir() && file != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules") {
			return fs.SkipDir
		}
		for _, pattern := range patterns {
			if ok, _ := path.Match(pattern, d.Name()); ok && !strings.HasPrefix(file, "demo") {
				found = append(found, file)
			}
		}
		return nil
	}))
	return found
}

// prose returns a page without its code blocks.
func prose(t *testing.T, file string) string {
	t.Helper()
	return fenced.ReplaceAllString(read(t, file), "")
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := fs.ReadFile(repository, file)
	require.NoError(t, err)
	return string(text)
}
