package config

import (
	"fmt"
	"math"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/agnivade/levenshtein"
	"github.com/go-viper/mapstructure/v2"
	"github.com/spf13/viper"

	"likectl/pkg/access/auth"
)

// textProblems reports unknown keys, unknown environment variables, and durations without a unit.
func textProblems(v *viper.Viper, file map[string]any) (bad []Problem) {
	var known []string
	walk(reflect.ValueOf(Default()), "", func(key string, f reflect.Value) {
		known = append(known, key)
		if f.Type() == reflect.TypeFor[time.Duration]() {
			if n, ok := lacksUnit(v.Get(key)); ok {
				bad = append(bad, Problem{key, "durations need a unit: " + n + "s or " + n + "ms"})
			}
		}
	})
	keys := append(v.AllKeys(), emptySections(file, "")...)
	slices.Sort(keys)
	for _, key := range keys {
		// Also accept section names, such as "http". The decoder reports a section whose value has the wrong type.
		if !slices.ContainsFunc(known, func(k string) bool {
			return k == key || strings.HasPrefix(k, key+".") || (k == "items.types" || k == "counters") && strings.HasPrefix(key, k+".")
		}) {
			bad = append(bad, Problem{redactKey(key), noSuchKey(key, known)})
		}
	}
	return append(bad, strayVariables(os.Environ(), known)...)
}

// removedKeys are gone without a successor, so the nearest key would be wrong advice.
var removedKeys = []string{"filter.users", "lists", "lists.latest_likers", "redis.key_per_item"}

const adviceForRemoved = "it has been removed; delete it, and see the upgrade steps in CHANGELOG.md"

func noSuchKey(key string, known []string) string {
	if slices.Contains(removedKeys, key) {
		return "there is no such key; " + adviceForRemoved
	}
	return "there is no such key; the nearest is " + nearest(key, known)
}

// serviceLink matches the environment variables that Kubernetes sets in every pod for each Service. For a Service
// named likectl or likectl-redis they start with LIKECTL_, and would be mistaken for misspelled settings.
var serviceLink = regexp.MustCompile(`^\w+_(SERVICE_HOST=|SERVICE_PORT(_\w+)?=|PORT_\d+_(TCP|UDP|SCTP)(_\w+)?=|PORT=(tcp|udp|sctp)://)`)

// strayVariables reports environment variables that start with LIKECTL_ but match no key, so that typos are noticed.
// It ignores the variables that control likectl's tests, because servers started by a test inherit them.
func strayVariables(env, keys []string) (bad []Problem) {
	known := make([]string, len(keys))
	for i, key := range keys {
		known[i] = variableOf(key)
	}
	tests := []string{"BINARY", "CHROMIUM", "DOCKER", "FAULTS", "GO_IMAGE", "KILLS", "OPS", "RUNS", "SEED", "TOOLS", "VARIANT"}
	for _, e := range env {
		name, value, _ := strings.Cut(e, "=")
		switch {
		case value == "", name == auth.SecretVariable, !strings.HasPrefix(name, envPrefix+"_"), strings.HasPrefix(name, envPrefix+"_TEST_"),
			slices.Contains(known, name), slices.Contains(tests, strings.TrimPrefix(name, envPrefix+"_")), serviceLink.MatchString(e):
		case slices.ContainsFunc(removedKeys, func(key string) bool { return variableOf(key) == name }):
			bad = append(bad, Problem{name, "sets nothing; " + adviceForRemoved})
		default:
			bad = append(bad, Problem{name, "sets nothing, although it is in the environment; " + adviceForVariable(name, keys, known)})
		}
	}
	return bad
}

// lacksUnit returns a configured duration as text, and reports whether it is a number without a unit. It returns false for
// 0, which needs no unit.
func lacksUnit(value any) (string, bool) {
	text := fmt.Sprint(value)
	n, err := strconv.ParseFloat(text, 64)
	_, isTime := value.(time.Duration)
	return text, err == nil && n != 0 && !isTime
}

// strictTypes disables the decoder's implicit conversions, such as that of an empty string to false. Other strings
// are still parsed as numbers and booleans, because environment variables are always strings.
func strictTypes(c *mapstructure.DecoderConfig) {
	c.DecodeHook = mapstructure.ComposeDecodeHookFunc(mapstructure.DecodeHookFuncKind(sameKind), durations, structures, nameLists, c.DecodeHook)
}

func sameKind(from, to reflect.Kind, value any) (any, error) {
	number := func(k reflect.Kind) bool { return k >= reflect.Int && k <= reflect.Float64 }
	whole := func() bool { f, ok := value.(float64); return !ok || f == math.Trunc(f) }
	single := to == reflect.Bool || number(to)
	switch {
	case single && from == reflect.String && value == "",
		to == reflect.Bool && number(from),
		from == reflect.Bool && (number(to) || to == reflect.String),
		from == reflect.Float64 && (to == reflect.Int || to == reflect.Int64) && !whole():
		return nil, fmt.Errorf("a %v is no %v", from, to)
	}
	return value, nil
}

// nearest returns the candidate with the smallest Levenshtein distance from word.
func nearest(word string, of []string) string {
	return slices.MinFunc(of, func(a, b string) int {
		return levenshtein.ComputeDistance(word, a) - levenshtein.ComputeDistance(word, b)
	})
}
