// Package connstring parses Postgres connection strings without ever repeating a password.
//
// The driver's errors quote the string, and hide a password only if it is escaped correctly. The driver also accepts
// some malformed strings, and takes the password for part of a host, database or parameter, which later errors name.
package connstring

import (
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/base/usageerr"
)

var (
	parameterName = regexp.MustCompile(`^[\w.$]+$`)
	// atInPath matches a URL whose password has an unescaped slash.
	atInPath = regexp.MustCompile(`^postgres(ql)?://[^/?]*/[^?]*@`)
	// setting matches the settings that the driver's errors name.
	setting = regexp.MustCompile(`\b(port|service|ssl(mode|cert|key|password)|connect_timeout|target_session_attrs|` +
		`channel_binding|require_auth|default_query_exec_mode|pool_(max|min)_conns)\b`)
)

// Parse checks a connection string, and then parses it with one of the driver's functions. Its errors are usage errors.
func Parse[Config any](text string, parse func(string) (*Config, error)) (*Config, error) {
	parts, err := pgconn.ParseConfig(text)
	if err != nil {
		return nil, invalid(reason(err))
	}
	if atInPath.MatchString(text) || misread(parts) {
		return nil, invalid("")
	}
	config, err := parse(text)
	if err != nil {
		return nil, invalid(reason(err))
	}
	dropORMParameters(config)
	return config, nil
}

func invalid(reason string) error {
	return usageerr.Errorf("cannot parse the connection string%s; want postgres://user:password@host:port/database, without quotes or "+
		"spaces around it, and with special characters percent-encoded or the password in PGPASSWORD", reason)
}

// reason returns the part of the driver's error that is safe to show.
func reason(err error) string {
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return " (" + usageerr.Redact(file.Error()) + ")"
	}
	parsing, ok := errors.AsType[*pgconn.ParseConfigError](err)
	if !ok {
		return ""
	}
	parsing.ConnString = ""
	if name := setting.FindString(parsing.Error()); name != "" {
		return " (check its " + name + ")"
	}
	if strings.Contains(parsing.Error(), "TLS") {
		return " (check its certificates)"
	}
	return ""
}

// misread reports whether a URL or a password has ended up in another setting.
func misread(c *pgconn.Config) bool {
	hosts := make([]string, 0, 1+len(c.Fallbacks))
	hosts = append(hosts, c.Host)
	for _, fallback := range c.Fallbacks {
		hosts = append(hosts, fallback.Host)
	}
	for name, value := range c.RuntimeParams {
		if !parameterName.MatchString(name) || hasPassword(value) {
			return true
		}
	}
	return slices.ContainsFunc(hosts, isNoHost) || hasPassword(c.User) || hasPassword(c.Database)
}

func isNoHost(host string) bool {
	isSocket := strings.HasPrefix(host, "/")
	hasUser := !isSocket && strings.Contains(host, "@")
	return hasUser || hasPassword(host)
}

func hasPassword(value string) bool { return usageerr.Redact(value) != value }
