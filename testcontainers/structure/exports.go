package main

import (
	"fmt"
	"go/ast"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// mayGrow matches the folders that may export new names: internal ones, and the public packages.
var mayGrow = regexp.MustCompile(`(/internal|^pkg/likectl)(/|$)`)

// exports has the exported names of each package and the exported members of each type.
type exports map[string][]string

func exportsOf(all []source) exports {
	e := exports{}
	for _, s := range all {
		if !mayGrow.MatchString(s.folder) {
			e.collect(s.folder, s.File)
		}
	}
	return e
}

func (e exports) collect(owner string, below ast.Node) {
	ast.Inspect(below, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil {
				e.add(owner, n.Name)
			} else if receiver := typeName(n.Recv.List[0].Type); receiver.IsExported() {
				e.add(owner+"."+receiver.Name, n.Name)
			}
		case *ast.TypeSpec:
			if e.add(owner, n.Name); n.Name.IsExported() {
				e.collect(owner+"."+n.Name.Name, n.Type)
			}
		case *ast.ValueSpec:
			e.add(owner, n.Names...)
		case *ast.Field:
			if e.add(owner, n.Names...); n.Names == nil {
				e.add(owner, typeName(n.Type))
			}
		case *ast.FuncType: // its parameters are no members
		default:
			return true
		}
		return false
	})
}

func (e exports) add(owner string, names ...*ast.Ident) {
	for _, name := range names {
		if name.IsExported() && !slices.Contains(e[owner], name.Name) {
			e[owner] = append(e[owner], name.Name)
		}
	}
}

// typeName returns the T of a receiver or an embedded field such as *p.T[K].
func typeName(of ast.Expr) *ast.Ident {
	for node := range ast.Preorder(of) {
		switch n := node.(type) {
		case *ast.SelectorExpr:
			return n.Sel
		case *ast.Ident:
			return n
		}
	}
	return ast.NewIdent("_")
}

// String has a line for each package and type, followed by its names.
func (e exports) String() string {
	var b strings.Builder
	for _, owner := range slices.Sorted(maps.Keys(e)) {
		if names := slices.Sorted(slices.Values(e[owner])); len(names) > 0 {
			fmt.Fprintln(&b, owner, strings.Join(names, " "))
		}
	}
	return b.String()
}

// checkExports fails for a name that is not recorded. released/api.sh finds the names that are gone.
func checkExports(root fs.FS, all []source) error {
	text, err := fs.ReadFile(root, exportedFile)
	if err != nil {
		return err
	}
	added := exportsOf(all)
	for line := range strings.Lines(string(text)) {
		owner, names, _ := strings.Cut(line, " ")
		recorded := strings.Fields(names)
		added[owner] = slices.DeleteFunc(added[owner], func(name string) bool { return slices.Contains(recorded, name) })
	}
	if added.String() == "" {
		return nil
	}
	return fmt.Errorf("%sthese names are new, and a release must keep them for good; unexport them, move them below internal/, or accept them with `make exported`", added)
}
