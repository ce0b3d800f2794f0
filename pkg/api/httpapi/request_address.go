package httpapi

import (
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// client returns the client's IP address. Each proxy appends the address of its peer to a header such as
// X-Forwarded-For. If the request comes from a trusted proxy, the result is the last address in that header that is not
// a trusted proxy. The client could have forged any earlier address.
func (c *call) client() netip.Addr {
	peer := parseAddr(c.r.RemoteAddr)
	proxies := c.api.cfg.Rates.Proxies
	lines := forwarded(c.r.Header)
	if !within(proxies, peer) {
		if len(lines) > 0 {
			c.warnOfProxy(peer)
		}
		return peer
	}

	// Go through the hops from the last to the first. A header may have several lines, each with a list of hops.
	skip := endsWithOwnAddress(c.r.Header)
	for i := len(lines) - 1; i >= 0; i-- {
		for rest := lines[i]; rest != ""; {
			comma := strings.LastIndexByte(rest, ',')
			hop := strings.TrimSpace(rest[comma+1:])
			rest = rest[:max(comma, 0)]
			if hop == "" {
				continue
			}
			if skip {
				skip = false
				continue
			}

			addr := parseHop(hop)
			if !addr.IsValid() {
				return peer // the proxy sent something like "unknown", so use the proxy's own address
			}
			peer = addr
			if within(proxies, peer) {
				continue
			}
			if forwardsForOthers := rest != "" || i > 0; forwardsForOthers {
				c.warnOfProxy(peer)
			}
			return peer
		}
	}
	return peer
}

// endsWithOwnAddress reports whether a request has passed the proxy of Fly.io, which appends the app's public address after
// the client's. Elsewhere, a client could send that proxy's header itself.
func endsWithOwnAddress(h http.Header) bool {
	return len(h["Fly-Client-Ip"]) > 0 && os.Getenv("FLY_APP_NAME") != ""
}

// forwarded returns the values of the first forwarding header that is present.
func forwarded(h http.Header) []string {
	for _, name := range [...]string{"X-Forwarded-For", "X-Real-Ip", "Forwarded"} {
		if lines := h[name]; len(lines) > 0 {
			return lines
		}
	}
	return nil
}

// warnOfProxy logs once that a proxy may be missing from the configuration.
func (c *call) warnOfProxy(peer netip.Addr) {
	if !peer.IsPrivate() && !peer.IsLoopback() {
		return
	}
	c.api.proxy.Do(func() {
		c.api.cfg.Logger.Warn("X-Forwarded-For is not trusted: all clients of this peer share the limits of one address; if it is your proxy, add it to limits.trusted_proxies",
			"peer", peer.String(), "request_id", c.id)
	})
}

// parseHop parses one entry of a forwarding header. The entry is an address, optionally with a port, brackets or
// quotes. It can also be an RFC 7239 element, such as for="[2001:db8::1]:80";proto=https.
func parseHop(text string) netip.Addr {
	for pair := range strings.SplitSeq(text, ";") {
		if name, value, ok := strings.Cut(pair, "="); ok && strings.EqualFold(strings.TrimSpace(name), "for") {
			text = value
		}
	}
	text = strings.Trim(text[strings.LastIndexByte(text, ' ')+1:], `"`) // some proxies separate entries with spaces
	if a := parseAddr(text); a.IsValid() {
		return a
	}
	if inner, ok := strings.CutPrefix(text, "["); ok {
		inner, _, _ = strings.Cut(inner, "]")
		return parseAddr(inner)
	}
	if at := strings.LastIndexByte(text, ':'); at > 0 { // Azure appends the port to IPv6 without brackets
		if _, err := strconv.ParseUint(text[at+1:], 10, 16); err == nil {
			return parseAddr(text[:at])
		}
	}
	return netip.Addr{}
}

// parseAddr parses an address with or without a port. It converts an IPv4-mapped IPv6 address to IPv4.
func parseAddr(text string) netip.Addr {
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Unmap().WithZone("")
	}
	if a, err := netip.ParseAddrPort(text); err == nil {
		return a.Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}

func within(networks []netip.Prefix, a netip.Addr) bool {
	for _, n := range networks {
		if n.Contains(a) {
			return true
		}
	}
	return false
}
