// Command ten passes a crash point ten times.
package main

import (
	"likectl/pkg/base/killpoint"
	_ "likectl/pkg/base/killpoint/trigger"
)

func main() {
	for range 10 {
		killpoint.Here("mark")
	}
}
