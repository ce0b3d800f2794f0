package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// Days is the value of a flag: a duration that may be given in days.
type Days time.Duration

var _ pflag.Value = (*Days)(nil)

// String formats a whole number of days as, for example, 30d.
func (d *Days) String() string {
	const day = 24 * time.Hour
	if t := time.Duration(*d); t%day != 0 {
		return t.String()
	}
	return strconv.FormatInt(int64(time.Duration(*d)/day), 10) + "d"
}

// Set parses a number of days, such as 30d, or a Go duration.
func (d *Days) Set(text string) error {
	const most = 100_000 // this many days still fit in a time.Duration
	if whole, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.Atoi(whole)
		if err != nil || n < 0 || n > most {
			return fmt.Errorf("%q: want days such as 30d, or hours such as 12h", text)
		}
		*d = Days(time.Duration(n) * 24 * time.Hour)
		return nil
	}
	t, err := time.ParseDuration(text)
	*d = Days(t)
	return err
}

// Type returns the placeholder for the flag's value in help texts.
func (d *Days) Type() string { return "duration" }
