//go:build !linux

package httpserver

import "time"

// State reports every connection as open. Only Linux tells more.
func (c *Conn) State() (open bool, silentFor time.Duration) { return true, 0 }
