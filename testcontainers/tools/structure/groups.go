package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	groupRow = regexp.MustCompile(`(?m)^\| \d+\. .*\|(.*)\|$`)
	quoted   = regexp.MustCompile("`([^`]+)`")
)

// groups has the table's row for each folder, counted from 1.
type groups map[string]int

// of returns the group of a folder or of its nearest listed parent, or 0.
func (g groups) of(folder string) int {
	for g[folder] == 0 && folder != "." {
		folder = path.Dir(folder)
	}
	return g[folder]
}

// checkGroups requires that each package of pkg has a group, and imports none of a later group.
func checkGroups(root fs.FS, all []source) error {
	text, err := fs.ReadFile(root, architectureFile)
	if err != nil {
		return err
	}
	g := groups{}
	for n, row := range groupRow.FindAllStringSubmatch(string(text), -1) {
		for _, name := range quoted.FindAllStringSubmatch(row[1], -1) {
			g["pkg/"+name[1]] = n + 1
		}
	}
	var wrong []string
	for _, s := range all {
		own := g.of(s.folder)
		if own == 0 && strings.HasPrefix(s.folder, "pkg/") {
			wrong = append(wrong, s.folder+" is in no group")
		}
		for _, i := range s.Imports {
			if other, ok := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), "likectl/"); ok && own != 0 && g.of(other) > own {
				wrong = append(wrong, fmt.Sprintf("%s (group %d) imports %s (group %d)", s.folder, own, other, g.of(other)))
			}
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	slices.Sort(wrong)
	return fmt.Errorf("the code differs from the table of packages in %s:\n  %s", architectureFile, strings.Join(slices.Compact(wrong), "\n  "))
}
