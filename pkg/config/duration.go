package config

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var durationPart = regexp.MustCompile(`^(\d+(?:\.\d+)?) *([A-Za-z]+) *`)

// units are the duration units accepted in addition to Go's. Months and years
// are excluded, because their length varies.
var units = map[string]time.Duration{
	"ms": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

// durations is a decoder hook for [ParseDuration].
func durations(_, to reflect.Type, value any) (any, error) {
	text, ok := value.(string)
	if !ok || to != reflect.TypeFor[time.Duration]() {
		return value, nil
	}
	return ParseDuration(text)
}

// ParseDuration parses Go's durations, and also forms such as "7d", "1d12h" and "30 seconds".
func ParseDuration(value string) (time.Duration, error) {
	text := strings.TrimSpace(value)
	if d, err := time.ParseDuration(text); err == nil || text == "" {
		return d, err
	}
	var sum float64
	for text != "" {
		part := durationPart.FindStringSubmatch(text)
		if part == nil || part[2] == "M" { // "M" is ambiguous: minutes or months
			return 0, fmt.Errorf("%q is not a duration", value)
		}
		name := strings.ToLower(part[2])
		unit, known := units[name]
		if !known && len(name) > 2 {
			unit, known = units[strings.TrimSuffix(name, "s")]
		}
		n, _ := strconv.ParseFloat(part[1], 64)
		if sum += n * float64(unit); !known || sum >= 1<<63 {
			return 0, fmt.Errorf("%q is not a duration", value)
		}
		text = text[len(part[0]):]
	}
	return time.Duration(sum), nil
}
