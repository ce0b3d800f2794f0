package cli

import "time"

// ParseTime parses the value of a flag. The value is an RFC 3339 time, a date in UTC, or a duration that is subtracted
// from now. Empty text gives the zero time. Errors have the exit code [Usage].
func ParseTime(flag, text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if ago := Days(0); ago.Set(text) == nil && ago >= 0 {
		return now.Add(-time.Duration(ago)), nil
	}
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		return day, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return time.Time{}, Usagef("%s %s: want a time such as %s, or how long ago it was, such as 24h", flag, text, now.UTC().Format(time.RFC3339))
	}
	return t, nil
}
