package cli

import "time"

// ParseTime parses a flag as an RFC 3339 time, or as a duration before now. Empty text gives the zero time. It returns
// usage errors.
func ParseTime(flag, text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return time.Time{}, Usagef("%s %s: want a time such as %s, or how long ago it was, such as 24h", flag, text, now.UTC().Format(time.RFC3339))
	}
	return t, nil
}
