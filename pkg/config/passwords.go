package config

import (
	"net/url"
	"reflect"
	"regexp"
	"strings"

	"likectl/pkg/base/usageerr"
)

// removeMisplacedPasswords redacts and reports each password in a key that is not a [Secret]. The values of such keys
// appear in errors, logs and the names of files.
func (c *Config) removeMisplacedPasswords() (bad []Problem) {
	walk(reflect.ValueOf(c).Elem(), "", func(key string, v reflect.Value) {
		if redactValue(key, v) {
			bad = append(bad, Problem{key, "is a URL or connection string with a password, " + placeForPassword(key)})
		}
	})
	return bad
}

// redactValue reports whether it has changed the value.
func redactValue(key string, v reflect.Value) bool {
	list, isList := v.Interface().([]string)
	text := strings.Join(list, ",") // a variable is also split at the commas in its password
	if v.Kind() == reflect.String && v.Type() != reflect.TypeFor[Secret]() {
		text = v.String()
	}
	hidden := usageerr.Redact(text)
	switch {
	case hidden == text, takesURL(key) && isWebURL(text):
		return false
	case isList:
		v.Set(reflect.ValueOf([]string{hidden}))
	default:
		v.SetString(hidden)
	}
	return true
}

func takesURL(key string) bool {
	return strings.HasSuffix(key, "url") || strings.HasSuffix(key, "_endpoint")
}

func isWebURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && oneOf(u.Scheme, "http", "https")
}

func placeForPassword(key string) string {
	name := key[strings.LastIndex(key, ".")+1:]
	switch {
	case key == "redis.addrs":
		return "want HOST:PORT; a URL belongs in redis.url or LIKECTL_REDIS_URL"
	case oneOf(name, "addrs", "filter_addrs", "redis", "filter_redis", "kafka", "cassandra"):
		return "want HOST:PORT; username, password and tls are keys of their own"
	case takesURL(key):
		return "want http:// or https://, without quotes, and with special characters percent-encoded"
	default:
		return "which this key does not take; that of Postgres belongs in postgres.dsn, LIKECTL_POSTGRES_DSN or --dsn"
	}
}

// valueInKey matches a value that has become part of a key, as in {password:abc} or password: {abc}.
var valueInKey = regexp.MustCompile(`(?s)([:=]|(?:password|dsn)[. ]).+`)

func redactKey(key string) string { return valueInKey.ReplaceAllString(key, "${1}[redacted]") }

// quotedContent matches the parts of a file that the parsers' errors repeat.
var quotedContent = regexp.MustCompile("(?s)`.*`|(anchor |map key: )[^;]*")

func redactParseError(err error) string {
	return usageerr.Redact(quotedContent.ReplaceAllString(err.Error(), "${1}[redacted]"))
}
