package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The compiler builds the generic code of every type that a package can reach through fields and methods, again for each
// package. Behind a driver's client that is seconds of work, so only the wiring may reach one.
var driver = regexp.MustCompile(`^(github\.com/(redis/go-redis|jackc/pgx|segmentio/kafka-go|gocql/gocql|twmb/franz-go|alicebob/miniredis)|modernc\.org/sqlite)`)

const wiring = "likectl/cmd/app"

// listed is a package as `go list` prints it.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles, Imports        []string
}

func list(args ...string) (all []listed, err error) {
	cmd := exec.Command("go", append([]string{"list", "-json=ImportPath,Dir,Export,GoFiles,Imports"}, args...)...) //nolint:gosec // our own arguments
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	for in := json.NewDecoder(bytes.NewReader(out)); err == nil && in.More(); {
		all = append(all, listed{})
		err = in.Decode(&all[len(all)-1])
	}
	return all, err
}

// importFunc is a types.Importer.
type importFunc func(path string) (*types.Package, error)

func (f importFunc) Import(path string) (*types.Package, error) { return f(path) }

// checkDrivers type-checks the commands and what they import. Only other modules have to be compiled for that.
func checkDrivers() error {
	all, err := list("-deps", "./cmd/likectl")
	if err != nil {
		return err
	}
	own, foreign := []listed{}, []string{"-export"}
	for _, p := range all {
		if strings.HasPrefix(p.ImportPath, "likectl/") {
			own = append(own, p)
		} else {
			foreign = append(foreign, p.ImportPath)
		}
	}
	compiled, err := list(foreign...)
	if err != nil {
		return err
	}
	files, checked := token.NewFileSet(), map[string]*types.Package{}
	others := importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(compiled[slices.IndexFunc(compiled, func(p listed) bool { return p.ImportPath == path })].Export)
	})
	config := types.Config{Importer: importFunc(func(path string) (*types.Package, error) {
		if p := checked[path]; p != nil {
			return p, nil
		}
		return others.Import(path)
	})}
	var wrong []error
	for _, p := range own { // each follows its imports
		syntax := make([]*ast.File, len(p.GoFiles))
		for i, name := range p.GoFiles {
			if syntax[i], err = parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution); err != nil {
				return err
			}
		}
		info := types.Info{Uses: map[*ast.Ident]types.Object{}}
		if checked[p.ImportPath], err = config.Check(p.ImportPath, files, syntax, &info); err != nil {
			return err
		}
		if strings.HasPrefix(p.ImportPath, "likectl/cmd/") && p.ImportPath != wiring {
			wrong = append(wrong, reachesDriver(p.ImportPath, info.Uses))
		}
	}
	return errors.Join(wrong...)
}

// reachesDriver returns an error with the shortest way from one of the used names to a type of a driver.
func reachesDriver(pkg string, uses map[*ast.Ident]types.Object) error {
	type step struct {
		to  types.Type
		way string
	}
	var queue []step
	for _, name := range slices.SortedFunc(maps.Keys(uses), func(a, b *ast.Ident) int { return int(a.Pos() - b.Pos()) }) {
		queue = append(queue, step{uses[name].Type(), name.Name})
	}
	for seen := map[types.Type]bool{}; len(queue) > 0; queue = queue[1:] {
		s := queue[0]
		if seen[s.to] {
			continue
		}
		seen[s.to] = true
		if named, ok := s.to.(*types.Named); ok && named.Obj().Pkg() != nil && driver.MatchString(named.Obj().Pkg().Path()) {
			return fmt.Errorf("%s reaches %s by %s; give the command a narrower type in %s", pkg, named, s.way, wiring)
		}
		parts(s.to, func(name string, part types.Type) { queue = append(queue, step{part, s.way + name}) })
	}
	return nil
}

// parts yields the types that the compiler reads together with t.
func parts(t types.Type, yield func(name string, part types.Type)) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		yield("", t)
		yield("", t.Underlying())
		for m := range t.Origin().Methods() {
			yield("."+m.Name(), m.Type())
		}
		for arg := range t.TypeArgs().Types() {
			yield("", arg)
		}
	case *types.Struct:
		for f := range t.Fields() {
			yield("."+f.Name(), f.Type())
		}
	case *types.Interface:
		for m := range t.Methods() {
			yield("."+m.Name(), m.Type())
		}
	case *types.Signature:
		for _, v := range slices.Concat(slices.Collect(t.Params().Variables()), slices.Collect(t.Results().Variables())) {
			yield("", v.Type())
		}
	case *types.Map:
		yield("", t.Key())
		yield("", t.Elem())
	case interface{ Elem() types.Type }:
		yield("", t.Elem())
	}
}
