// Structure checks that imports go down the layers of the tree. `make lint` runs it in the root of the clone.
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

func main() {
	all, err := parse(os.DirFS("."))
	if err == nil {
		err = checkLayers(all)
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
	isTest bool
}

// parse reads the Go files of the folders that have layers.
func parse(root fs.FS) (all []source, err error) {
	visit := func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && entry.Name() == "testdata":
			return fs.SkipDir
		case path.Ext(name) != ".go":
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		all = append(all, source{file, path.Dir(name), strings.HasSuffix(name, "_test.go")})
		return err
	}
	for _, top := range []string{"benchmarks", "cmd", "migrate", "pkg", "tiers"} {
		err = errors.Join(err, fs.WalkDir(root, top, visit))
	}
	return all, err
}
