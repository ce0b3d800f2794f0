package importer

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// TimeFormat says how to read ambiguous times.
type TimeFormat string

// The time formats. AnyTime infers the format from the input.
const (
	AnyTime TimeFormat = ""
	// DayFirst and MonthFirst are the two readings of 01/02/2024.
	DayFirst   TimeFormat = "dmy"
	MonthFirst TimeFormat = "mdy"
	// UnixSeconds reads every number as seconds since 1970.
	UnixSeconds TimeFormat = "unix"
	// SpreadsheetDays reads every number as days since 1899-12-30.
	SpreadsheetDays TimeFormat = "excel"
)

// ParseTimeFormat returns the time format of that name, or ErrInvalid.
func ParseTimeFormat(name string) (TimeFormat, error) {
	switch f := TimeFormat(strings.ToLower(name)); f {
	case AnyTime, DayFirst, MonthFirst, UnixSeconds, SpreadsheetDays:
		return f, nil
	default:
		return AnyTime, likes.Errorf(likes.ErrInvalid, "%q is unknown, want dmy, mdy, unix or excel", name)
	}
}

// ParseZone parses a time zone name such as Europe/Berlin, or an offset such as +05:30. It returns ErrInvalid for
// anything else.
func ParseZone(name string) (*time.Location, error) {
	for _, layout := range []string{"Z07:00", "Z0700", "Z07"} {
		if at, err := time.Parse(layout, strings.TrimPrefix(name, "UTC")); err == nil {
			_, offset := at.Zone()
			return time.FixedZone(name, offset), nil
		}
	}
	if strings.EqualFold(name, "UTC") {
		return time.UTC, nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, likes.Errorf(likes.ErrInvalid, "%q is not a time zone; want a name such as Europe/Berlin, or an offset such as +05:30", name)
	}
	return zone, nil
}

// ParseTime parses any time that the liked_at column accepts. A nil zone means UTC.
func ParseTime(text string, zone *time.Location) (time.Time, error) {
	at, err := newTimes(zone, AnyTime).parse([]byte(text))
	if err == nil && at.IsZero() {
		err = errNoTime
	}
	if err != nil {
		return at, likes.Errorf(likes.ErrInvalid, "%q %w", clip([]byte(text)), err)
	}
	return at, nil
}

// These messages have no subject, because callers put the rejected value in front of them.
var (
	errNoTime = errors.New("is neither a date with an optional time and UTC offset (2026-01-31 12:00:00+01), " +
		"nor seconds, milliseconds, microseconds or nanoseconds since 1970")
	errDateOrder = errors.New("can be read day first or month first; add --time-format dmy or --time-format mdy")
	errMixedDate = errors.New("has day and month in another order than an earlier row; correct the file, or add --time-format dmy or mdy")
)

// times parses the timestamps of one input.
type times struct {
	zone   *time.Location
	format TimeFormat
	// order is DayFirst or MonthFirst once it is configured or inferred from an unambiguous date.
	order TimeFormat
	// shapes caches the layouts that may match a timestamp. The key is the timestamp with all digits set to 1, such
	// as "1111-11-11".
	shapes map[string]map[TimeFormat][]layout
	// zoneless is the number of timestamps that had no UTC offset.
	zoneless int64
}

func newTimes(zone *time.Location, format TimeFormat) *times {
	t := &times{zone: zone, format: format, shapes: make(map[string]map[TimeFormat][]layout)}
	if zone == nil {
		t.zone = time.UTC
	}
	if format == DayFirst || format == MonthFirst {
		t.order = format
	}
	return t
}

// parse parses a timestamp. It returns the zero time for placeholders such as NULL or 0000-00-00.
func (t *times) parse(text []byte) (at time.Time, err error) {
	switch {
	case isNull(text), bytes.HasPrefix(text, []byte("0000-00-00")), string(text) == "0" && t.format != UnixSeconds:
		return time.Time{}, nil
	case isDecimal(text):
		at, err = t.parseNumber(string(text))
	case len(text) < len("2006-01-02T15:04:05Z") || text[10] != 'T' || at.UnmarshalText(text) != nil:
		at, err = t.parseText(string(text))
	}
	switch at = at.UTC(); {
	case err != nil:
		return at, err
	case at.Year() < 1:
		return at, errors.New("is before the year 1")
	case !at.Before(likes.MaxClock.Time()):
		return at, fmt.Errorf("is after %d, the last year that can be stored", likes.MaxClock.Time().Year())
	default:
		return at, nil
	}
}

func isDecimal(text []byte) bool {
	whole, fraction, point := bytes.Cut(bytes.TrimPrefix(text, []byte("-")), []byte("."))
	return isDigits(whole) && (!point || isDigits(fraction))
}

func isDigits(text []byte) bool {
	for _, c := range text {
		if c < '0' || c > '9' {
			return false
		}
	}
	return len(text) > 0
}

// parseNumber parses a Unix time, in seconds or a smaller unit, or a compact date such as 20240131. The magnitude
// of the number tells these forms apart: for the years 1990 to 2091, their ranges do not overlap.
func (t *times) parseNumber(text string) (time.Time, error) {
	const first, last = 631152000, 3850000000 // the years 1990 and 2092, in Unix seconds
	whole, fraction, _ := strings.Cut(text, ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	if err != nil {
		return time.Time{}, errNoTime
	}
	nanos, _ := strconv.ParseInt((fraction + "000000000")[:9], 10, 64) // isDecimal has validated the digits
	if text[0] == '-' {
		nanos = -nanos
	}

	switch {
	case t.format == UnixSeconds:
		return time.Unix(max(min(n, last), -1<<40), nanos), nil
	case t.format == SpreadsheetDays && n > 0 && n < 1e5:
		t.zoneless++
		day := (24 * 60 * 60 * time.Duration(nanos)).Round(time.Millisecond)
		return time.Date(1899, 12, 30+int(n), 0, 0, int(day/time.Second), int(day%time.Second), t.zone), nil
	}

	// Try seconds, milliseconds, microseconds and nanoseconds.
	for unit := int64(1); unit <= 1e9; unit *= 1000 {
		if seconds := n / unit; seconds >= first && seconds < last {
			return time.Unix(seconds, n%unit*(1e9/unit)+nanos/unit), nil
		}
	}

	const compact = "20060102150405"
	if size := len(whole); size == 8 || size == 12 || size == 14 {
		if at, err := time.ParseInLocation(compact[:size], text, t.zone); err == nil && at.Year() >= 1970 {
			t.zoneless++
			return at, nil
		}
	}
	return time.Time{}, errors.New("is a number that gives no date from 1990 to 2091, as seconds since 1970 or in a smaller unit; " +
		"add --time-format excel for a spreadsheet's day numbers, or --time-format unix for seconds")
}

// layout is a format for [time.Parse].
type layout struct {
	text         string
	offset, name bool // whether it has a UTC offset, or only a zone name
}

// layouts returns the supported time layouts. Ambiguous layouts are listed under DayFirst or MonthFirst, and all
// others under AnyTime. Callers must convert a timestamp to upper case before parsing it with these layouts.
var layouts = sync.OnceValue(func() map[TimeFormat][]layout {
	all := map[TimeFormat][]layout{AnyTime: {
		{text: "Mon Jan 2 15:04:05 2006"},
		{text: "Mon Jan 2 15:04:05 Z0700 2006", offset: true},
		{text: "Mon Jan 2 15:04:05 MST 2006", name: true},
	}}
	for order, dates := range map[TimeFormat][]string{
		AnyTime: {
			"2006-1-2", "2006/1/2", "2006.1.2", "20060102", "2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006",
			"2-Jan-2006", "2-Jan-06", "Mon 2 Jan 2006", "Mon Jan 2 2006", "Monday January 2 2006",
		},
		DayFirst:   {"2/1/2006", "2-1-2006", "2.1.2006", "2/1/06", "2.1.06"},
		MonthFirst: {"1/2/2006", "1-2-2006", "1.2.2006", "1/2/06"},
	} {
		for _, date := range dates {
			all[order] = append(all[order], layout{text: date})
			for _, clock := range []string{" 15:04:05", "T15:04:05", " 15:04", "T15:04", " 3:04:05 PM", " 3:04 PM", "T150405"} {
				all[order] = append(all[order], layout{text: date + clock})
				for _, offset := range []string{"Z07", "Z07:00", "Z0700", " Z07", " Z07:00", " Z0700"} {
					all[order] = append(all[order], layout{text: date + clock + offset, offset: true})
				}
				all[order] = append(all[order], layout{text: date + clock + " MST", name: true})
			}
		}
	}
	return all
})

var (
	// afterOffset matches what Go, JavaScript and Java append to an offset: the zone's name, and Go's monotonic time.
	afterOffset = regexp.MustCompile(`(:\d\d(?:\.\d+)? ?(?:[AP]M ?)?(?:Z|[+-]\d\d(?::?\d\d)?))(?: ?[(\[].*[)\]]| [A-Z]+| [+-]\d+)(?: M=[+-][\d.]+)?$`)
	// inBrackets matches a zone that has no offset before it.
	inBrackets = regexp.MustCompile(` ?[(\[](.*)[)\]]$`)
	// shortOffset matches an offset whose hour has one digit, as in GMT+9.
	shortOffset = regexp.MustCompile(` ([+-])(\d(:\d\d)?)$`)
	spellings   = strings.NewReplacer(", ", " ", "\u202f", " ", "\u00a0", " ", "GMT+", "+", "GMT-", "-", "UTC+", "+", "UTC-", "-", "GMT", "Z", "UTC", "Z")
	dotted      = regexp.MustCompile(`^\d\d?\.`)
)

func (t *times) parseText(text string) (time.Time, error) {
	if len(text) > 100 {
		return time.Time{}, errNoTime
	}
	text = spellings.Replace(strings.ToUpper(text))
	fitting := t.fitting(text)
	if len(fitting) == 0 {
		text = withPlainZone(text)
		fitting = t.fitting(text)
	}

	at, l, ok := t.try(text, fitting[AnyTime]...)
	if !ok {
		var err error
		if at, l, err = t.parseOrdered(text, fitting); err != nil {
			return at, err
		}
	}
	if l.name && at.Location() != t.zone { // package time treats an unknown abbreviation as UTC
		return at, errors.New("names its zone by an abbreviation; add --timezone with the zone's full name, such as America/Chicago")
	}
	if !l.offset && !l.name {
		t.zoneless++
	}
	return at, nil
}

// withPlainZone rewrites the end of a timestamp as one offset or abbreviation.
func withPlainZone(text string) string {
	text = afterOffset.ReplaceAllString(text, "$1")
	text = inBrackets.ReplaceAllString(text, " $1")
	return shortOffset.ReplaceAllString(text, " ${1}0$2")
}

// fitting returns the few layouts that may match the text. There are over a thousand layouts, too many to try for
// each row.
func (t *times) fitting(text string) map[TimeFormat][]layout {
	const maxShapes = 2000
	shape := strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return '1'
		}
		return r
	}, text)
	fitting, ok := t.shapes[shape]
	if ok {
		return fitting
	}
	fitting = make(map[TimeFormat][]layout)
	for order, all := range layouts() {
		for _, l := range all {
			if _, err := time.Parse(l.text, shape); err == nil {
				fitting[order] = append(fitting[order], l)
			}
		}
	}
	if len(t.shapes) < maxShapes {
		t.shapes[shape] = fitting
	}
	return fitting
}

// parseOrdered parses a date such as 01/02/2024, in which either the day or the month may come first. If t.order is
// not known yet, the first date that allows only one order sets it.
func (t *times) parseOrdered(text string, fitting map[TimeFormat][]layout) (time.Time, layout, error) {
	if t.order != AnyTime {
		if at, l, ok := t.try(text, fitting[t.order]...); ok {
			return at, l, nil
		}
	}
	dmy, dayFirst, isDMY := t.try(text, fitting[DayFirst]...)
	mdy, monthFirst, isMDY := t.try(text, fitting[MonthFirst]...)
	switch {
	case !isDMY && !isMDY:
		return dmy, dayFirst, errNoTime
	case t.order != AnyTime && t.order == t.format:
		return dmy, dayFirst, fmt.Errorf("is no date with --time-format %s", t.format)
	case t.order != AnyTime:
		return dmy, dayFirst, errMixedDate
	case !isDMY:
		t.order = MonthFirst
		return mdy, monthFirst, nil
	case !isMDY, dotted.MatchString(text): // countries that write dates with dots put the day first
		t.order = DayFirst
		return dmy, dayFirst, nil
	case dmy.Equal(mdy):
		return dmy, dayFirst, nil
	default:
		return dmy, dayFirst, errDateOrder
	}
}

func (t *times) try(text string, layouts ...layout) (time.Time, layout, bool) {
	for _, l := range layouts {
		if at, err := time.ParseInLocation(l.text, text, t.zone); err == nil {
			return at, l, true
		}
	}
	return time.Time{}, layout{}, false
}
