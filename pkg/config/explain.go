package config

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"likectl/pkg/likes"
)

// envPrefix is the prefix of the environment variables that set configuration keys.
const envPrefix = "LIKECTL"

// Setting is a configuration key with its value and the origin of that value.
type Setting struct {
	Key string `json:"key"`
	// Value is a bool, a number, a string (also for durations) or the item types. Secrets are redacted.
	Value any `json:"value"`
	// Origin is "flag", "environment LIKECTL_NAME", "file" or "default".
	Origin string `json:"origin"`
	Doc    string `json:"doc"`
}

// Text formats the value on one line.
func (s Setting) Text() string {
	types, ok := s.Value.(map[string]int)
	if !ok {
		return fmt.Sprint(s.Value)
	}
	names := slices.SortedFunc(maps.Keys(types), func(a, b string) int {
		return cmp.Or(cmp.Compare(types[a], types[b]), cmp.Compare(a, b))
	})
	for i, name := range names {
		names[i] = fmt.Sprintf("%s=%d", name, types[name])
	}
	return strings.Join(names, " ")
}

// Explained is a configuration with the origin of every key.
type Explained struct {
	File   string
	Config Config
	// Settings are all keys, in the order of the struct.
	Settings []Setting
	// Problems lists the invalid keys. The configuration must not be used if there are any.
	Problems []Problem
}

// Err returns a likes.ErrInvalid error that lists all problems. It returns nil if there are none.
func (e *Explained) Err() error {
	err := joined(e.Problems)
	if n := len(e.Problems); n > 1 {
		return likes.Errorf(likes.ErrInvalid, "configuration%s has %d mistakes:\n  %s", in(e.File), n, strings.ReplaceAll(err.Error(), "\n", "\n  "))
	}
	if err != nil {
		return likes.Errorf(likes.ErrInvalid, "configuration%s: %w", in(e.File), err)
	}
	return nil
}

// Sets reports whether a flag, a variable or the file sets a key.
func (e *Explained) Sets(key string) bool {
	return slices.ContainsFunc(e.Settings, func(s Setting) bool { return s.Key == key && s.Origin != "default" })
}

func in(file string) string {
	if file == "" {
		return ""
	}
	return " in " + file
}

// Explain is like [Load], but records each value's origin. It returns an error only for an unreadable file, and lists
// invalid keys in Problems.
func Explain(file string, overrides map[string]any) (*Explained, error) {
	v, cfg, problems, err := read(file, overrides)
	if err != nil {
		return nil, err
	}

	e := &Explained{File: file, Config: cfg, Problems: problems}
	for _, p := range cfg.problems() {
		// Skip keys for which a decoding problem has already been reported.
		if !slices.ContainsFunc(problems, func(o Problem) bool { return o.Key == p.Key }) {
			e.Problems = append(e.Problems, p)
		}
	}

	docs := docsOf(reflect.TypeFor[Config](), "")
	walk(reflect.ValueOf(cfg), "", func(key string, value reflect.Value) {
		variable := variableOf(key)
		s := Setting{Key: key, Value: printable(key, value), Origin: "default", Doc: docs[key]}
		_, overridden := overrides[key]
		switch {
		case overridden:
			s.Origin = "flag"
		case cfg.platformValue(key, overrides) != "":
			s.Origin = "environment " + platformVariables[key]
		case os.Getenv(variable) != "":
			s.Origin = "environment " + variable
		case file != "" && v.InConfig(key):
			s.Origin = "file"
		}
		e.Settings = append(e.Settings, s)
	})
	return e, nil
}

func printable(key string, v reflect.Value) any {
	switch value := v.Interface().(type) {
	case Secret:
		return value.String()
	case time.Duration:
		return value.String()
	case []Webhook:
		value = slices.Clone(value)
		for i := range value {
			value[i].URL = redactURL(value[i].URL, "/?#") // many receivers put their token in the path
		}
		return value
	case []AuthKey:
		value = slices.Clone(value)
		for i := range value {
			value[i].JWKSURL = redactURL(value[i].JWKSURL, "?#")
		}
		return value
	case string:
		if strings.HasPrefix(key, "changes.webhooks[") && strings.HasSuffix(key, "url") {
			return redactURL(value, "/?#")
		}
		if takesURL(key) {
			return redactURL(value, "?#")
		}
		return value
	default:
		return value
	}
}

// redactURL hides a URL's credentials, and everything after the first of the separators that follows its host.
func redactURL(text, separators string) string {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return Secret(text).String()
	}
	origin := u.Scheme + "://" + u.Host
	if u.User != nil {
		origin = u.Scheme + "://" + Secret(u.User.String()).String() + "@" + u.Host
	}
	u.Scheme, u.User, u.Host = "", nil, ""
	rest := u.String()
	if i := strings.IndexAny(rest, separators); i >= 0 {
		rest = rest[:i+1] + Secret(rest[i+1:]).String()
	}
	return origin + rest
}

// docsOf returns the doc tag of every key.
func docsOf(t reflect.Type, prefix string) map[string]string {
	docs := make(map[string]string)
	for i := range t.NumField() {
		f := t.Field(i)
		key := prefix + f.Tag.Get("mapstructure")
		if f.Type.Kind() == reflect.Struct {
			maps.Copy(docs, docsOf(f.Type, key+"."))
		} else {
			docs[key] = f.Tag.Get("doc")
		}
	}
	return docs
}
