// Package configs gives the binary the example configurations.
package configs

import "embed"

// Tiers holds tier1.yaml to tier5.yaml.
//
//go:embed tier?.yaml
var Tiers embed.FS
