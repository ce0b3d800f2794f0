//go:build !linux

package httpserver

import "time"

// State reports every connection as open. Abandoned writes are detected on Linux only.
func (c *Conn) State() (open bool, silentFor time.Duration) { return true, 0 }
