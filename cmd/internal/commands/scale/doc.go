// Package scale has the commands that choose and change the tier: tiers and migrate.
package scale
