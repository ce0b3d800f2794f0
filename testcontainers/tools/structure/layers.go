package main

import (
	"fmt"
	"slices"
	"strings"
)

// layers lists the folders from top to bottom. A package may import its own layer and those after it.
var layers = []string{
	"cmd/likectl", "cmd/internal/commands", "cmd/internal/server", "cmd/internal/cli", "cmd/internal/service",
	"benchmarks",
	"migrate",
	"tiers",
	"pkg/likectl", "pkg/client", "pkg/config", "pkg/api", "pkg/jobs", "pkg/changes", "pkg/serving",
	"pkg/store", "pkg/access", "pkg/ids", "pkg/base", "pkg/likes",
}

// layerOf returns the index of the layer that has a folder, or -1.
func layerOf(folder string) int {
	return slices.IndexFunc(layers, func(layer string) bool { return folder == layer || strings.HasPrefix(folder, layer+"/") })
}

// mayImport reports whether a file may import a folder.
func (s source) mayImport(folder string) bool {
	ownTop, _, _ := strings.Cut(s.folder, "/")
	otherTop, _, _ := strings.Cut(folder, "/")
	switch {
	case layerOf(folder) < 0: // the linter keeps test support out of the program
		return true
	case s.folder == "pkg/likectl/inprocess" && folder == "tiers/tier1":
		return true
	case s.isTest && (otherTop == ownTop || otherTop == "benchmarks"):
		return true
	default:
		return layerOf(folder) >= layerOf(s.folder)
	}
}

// checkLayers requires that each package with code is in a layer, and imports none above it.
func checkLayers(all []source) error {
	var wrong []string
	for _, s := range all {
		if layerOf(s.folder) < 0 && len(s.Decls) > 0 {
			wrong = append(wrong, s.folder+" is in no layer")
			continue
		}
		for _, i := range s.Imports {
			other, own := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), "likectl/")
			if own && !s.mayImport(other) {
				wrong = append(wrong, s.folder+" imports "+other+", which is above it")
			}
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	slices.Sort(wrong)
	return fmt.Errorf("imports must go down the tree in docs/architecture.md:\n  %s", strings.Join(slices.Compact(wrong), "\n  "))
}
