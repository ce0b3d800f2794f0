//go:build !killpoints

package killpoint

// Here marks a crash point. It does nothing in this build.
func Here(string) {}
