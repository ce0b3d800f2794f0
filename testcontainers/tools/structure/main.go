// Structure checks two rules that golangci-lint cannot: that imports follow the groups of docs/architecture.md, and that no
// command reaches a driver's types. `make lint` runs it in the root of the clone.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"strings"
)

const architectureFile = "docs/architecture.md"

func main() {
	root := os.DirFS(".")
	all, err := parse(root)
	if err == nil {
		err = checkGroups(root, all)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// source is a Go file and its folder.
type source struct {
	*ast.File
	folder string
}

// parse reads migrate, pkg and tiers, without tests and test support.
func parse(root fs.FS) (all []source, err error) {
	visit := func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (strings.HasSuffix(name, "test") || entry.Name() == "testdata"):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		all = append(all, source{file, path.Dir(name)})
		return err
	}
	for _, top := range []string{"migrate", "pkg", "tiers"} {
		err = errors.Join(err, fs.WalkDir(root, top, visit))
	}
	return all, err
}
