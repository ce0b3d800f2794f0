package imports

import (
	"time"
	_ "time/tzdata" // --timezone has to work in an image without zone files

	"github.com/spf13/cobra"

	"likectl/cmd/cli"
	"likectl/pkg/ingest"
	"likectl/pkg/likes"
)

// addReadingFlags adds the flags that say how the input is read, and returns a
// function that parses them.
func addReadingFlags(cmd *cobra.Command) func() (ingest.ReaderConfig, error) {
	var itemType, counter, zone, timeFormat, defaultTime string
	layout := cli.LayoutFlags(cmd, "user_id=UserId,item_id=PostId,liked_at=Created")
	set := cmd.Flags()
	set.StringVar(&itemType, "item-type", "", "`TYPE` of the items in rows without an item_type")
	set.StringVar(&counter, "counter", "", "counter of rows without one {likes|saves|views|shares}, or a configured one; default: likes")
	set.StringVar(&zone, "timezone", "", "`ZONE` of times without a UTC offset, such as Europe/Berlin or +05:30; default: UTC")
	set.StringVar(&timeFormat, "time-format", "", "how to read ambiguous times {dmy|mdy|unix|excel}")
	set.StringVar(&defaultTime, "default-time", "", "`TIME` of rows without a liked_at, or now; default: unknown, and older than all others")
	return func() (c ingest.ReaderConfig, err error) {
		c.ItemType = itemType
		if c.Layout, err = layout(); err != nil {
			return c, err
		}
		if counter != "" {
			if c.Counter, err = likes.ParseCounter(counter); err != nil {
				return c, cli.Usagef("--counter: %w", err)
			}
		}
		if zone != "" {
			if c.Zone, err = ingest.ParseZone(zone); err != nil {
				return c, cli.Usagef("--timezone: %w", err)
			}
		}
		if c.TimeFormat, err = ingest.ParseTimeFormat(timeFormat); err != nil {
			return c, cli.Usagef("--time-format: %w", err)
		}
		switch defaultTime {
		case "":
		case "now":
			c.DefaultTime = time.Now().UTC()
		default:
			if c.DefaultTime, err = ingest.ParseTime(defaultTime, c.Zone); err != nil {
				return c, cli.Usagef("--default-time: %w", err)
			}
		}
		return c, nil
	}
}
