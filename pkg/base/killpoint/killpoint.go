// Package killpoint marks the points where crash tests kill the process. The marks do nothing, unless the program is built
// with package trigger and its build tag.
package killpoint

// Reached is called at each mark. Only package trigger sets it, before main starts.
var Reached func(place string)

// Here marks a crash point.
func Here(place string) {
	if Reached != nil {
		Reached(place)
	}
}
