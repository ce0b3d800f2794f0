// Command ten passes a crash point ten times.
package main

import "likectl/pkg/base/killpoint"

func main() {
	for range 10 {
		killpoint.Here("mark")
	}
}
