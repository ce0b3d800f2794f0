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
	mention     = regexp.MustCompile(`\b((?:docs|configs|benchmarks)/[\w/-]+\.md(?:#[\w-]+)?)`)
)

// Messages, help texts, alerts, comments and configuration files send readers to pages too.
func TestLinksAndNamedPagesExist(t *testing.T) {
	var links, mentions int
	for _, file := range files(t, "*.md") {
		for _, target := range linkTargets(t, file) {
			requireTarget(t, file, target)
			links++
		}
	}
	for _, file := range files(t, "*.md", "*.go", "*.y*ml", "*.sh", "*.json", "*.[jt]s", "*.html", "*.sql", "*.tpl", "*.txt*", "*.service", "Makefile") {
		text := read(t, file)
		if !strings.Contains(text, ".md") {
			continue
		}
		for _, m := range mention.FindAllStringSubmatch(text, -1) {
			requireTarget(t, file, m[1])
			mentions++
		}
	}
	require.NotZero(t, links)
	require.NotZero(t, mentions)
}

func TestTheReadmeListsEveryPage(t *testing.T) {
	for _, pattern := range []string{"docs/*.md", "docs/reference/*.md"} {
		pages, err := fs.Glob(repository, pattern)
		require.NoError(t, err)
		require.NotEmpty(t, pages)
		require.Subset(t, linkTargets(t, "README.md"), pages)
	}
}

// linkTargets returns the targets of a page's relative links, as paths from the repository's root.
func linkTargets(t *testing.T, file string) (targets []string) {
	t.Helper()
	for _, m := range link.FindAllStringSubmatch(inlineCode.ReplaceAllString(prose(t, file), ""), -1) {
		target := m[1]
		switch {
		case strings.HasPrefix(target, "#"):
			targets = append(targets, file+target)
		case !strings.Contains(target, ":"):
			targets = append(targets, path.Join(path.Dir(file), target))
		}
	}
	return targets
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
	require.Contains(t, anchors(t, file), anchor, "%s links to %s", from, target)
}

// knownAnchors caches each page's anchors, because the reference has hundreds of links into itself.
var knownAnchors = map[string][]string{}

func anchors(t *testing.T, file string) []string {
	t.Helper()
	if knownAnchors[file] == nil {
		for _, m := range heading.FindAllStringSubmatch(prose(t, file), -1) {
			words := punctuation.ReplaceAllString(strings.ToLower(m[1]), "")
			knownAnchors[file] = append(knownAnchors[file], strings.ReplaceAll(words, " ", "-"))
		}
	}
	return knownAnchors[file]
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
