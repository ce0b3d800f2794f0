package config

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"os"
)

// applyURL turns redis.url into the other keys. Between it and redis.addrs, a variable overrides the file.
func (r *Redis) applyURL() []Problem {
	const key = "redis.url"
	switch {
	case r.URL == "":
		return nil
	case len(r.Addrs) > 0 && hasVariable(key) == hasVariable("redis.addrs"):
		return []Problem{{key, "and redis.addrs exclude each other: leave out one of them"}}
	case hasVariable("redis.addrs"):
		return nil
	}
	if err := r.setFromURL(r.URL.Reveal()); err != nil {
		return []Problem{{key, err.Error()}}
	}
	return nil
}

func hasVariable(key string) bool { return os.Getenv(variableOf(key)) != "" }

// setFromURL sets the address, and the credentials and TLS if the URL has them. Its errors never quote the URL.
func (r *Redis) setFromURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Fragment != "" || !oneOf(u.Scheme, "redis", "rediss", "valkey", "valkeys") {
		return errors.New("want redis://user:password@host:port, or rediss:// for TLS, without quotes, and with special characters percent-encoded")
	}
	if !oneOf(u.Path, "", "/", "/0") {
		return errors.New("has a path, but likectl uses only database 0 of a Redis: remove it")
	}
	parameters := u.Query()
	parameters.Del("family") // Node.js clients need it for IPv6
	if len(parameters) > 0 {
		return errors.New("has parameters, which likectl does not read: use keys such as redis.ca_file and redis.timeout")
	}
	r.Addrs = []string{net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379"))}
	r.TLS = r.TLS || oneOf(u.Scheme, "rediss", "valkeys")
	if password, ok := u.User.Password(); ok {
		r.Username = u.User.Username()
		r.Password = Secret(password)
	} else if u.User != nil {
		r.Password = Secret(u.User.Username()) // as redis-cli reads it
	}
	return nil
}
