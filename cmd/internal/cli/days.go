package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"likectl/pkg/config"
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

// Set parses a duration as the configuration does.
func (d *Days) Set(text string) error {
	t, err := config.ParseDuration(text)
	if err != nil {
		return fmt.Errorf("%q: want days such as 30d, or hours such as 12h", text)
	}
	*d = Days(t)
	return nil
}

// Type returns the placeholder for the flag's value in help texts.
func (d *Days) Type() string { return "duration" }
