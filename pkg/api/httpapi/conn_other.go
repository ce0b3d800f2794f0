//go:build !linux

package httpapi

import "time"

// state reports every connection as open. Abandoned writes are detected on Linux only.
func (c *conn) state() (open bool, silentFor time.Duration) { return true, 0 }
