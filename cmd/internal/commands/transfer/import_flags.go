package transfer

import (
	"time"
	_ "time/tzdata" // --timezone has to work in an image without zone files

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/pkg/jobs/importer"
)

// parseRules parses the values of --where, --map, --set and --ignore.
func parseRules(where, mappings, constants, ignored []string) (*importer.Rules, error) {
	rules := new(importer.Rules)
	for _, names := range ignored {
		rules.Ignore(names)
	}
	for _, text := range where {
		if err := rules.Where(text); err != nil {
			return nil, cli.Usagef("--where: %w", err)
		}
	}
	for _, text := range mappings {
		if err := rules.Map(text); err != nil {
			return nil, cli.Usagef("--map: %w", err)
		}
	}
	for _, text := range constants {
		if err := rules.Set(text); err != nil {
			return nil, cli.Usagef("--set: %w", err)
		}
	}
	return rules, nil
}

// addReadingFlags adds the flags that say how the input is read, and returns a
// function that parses them.
func addReadingFlags(cmd *cobra.Command, counter *string) func() (importer.ReaderConfig, error) {
	var where, mappings, constants, ignored []string
	var kind, itemType, zone, timeFormat, defaultTime string
	var exactIDs bool
	layout := cli.LayoutFlags(cmd, "user_id=UserId,item_id=PostId,liked_at=Created")
	set := cmd.Flags()
	set.StringVar(&kind, "kind", "likes", "what the rows are {likes|items|blocks|follows}")
	set.StringArrayVar(&where, "where", nil, "import only rows with `COLUMN=VALUE,…` or COLUMN!=VALUE,…; an empty value is null; may be repeated")
	set.StringArrayVar(&mappings, "map", nil, "translate values: `FIELD:OLD=NEW,…`, such as counter:1=upvote,-1=downvote; may be repeated")
	set.StringArrayVar(&constants, "set", nil, "give all rows `FIELD=VALUE` for a field without a column, such as blocker_id=7; may be repeated")
	set.StringArrayVar(&ignored, "ignore", nil, "`COLUMNS` such as status or deleted_at that do not change what the rows mean")
	set.BoolVar(&exactIDs, "exact-ids", false, "take text ids as they are written, even if they look damaged, as 1.2E+17 or NaN do")
	set.StringVar(&itemType, "item-type", "", "`TYPE` of the items in rows without an item_type")
	set.StringVar(counter, "counter", "", "counter of rows without one {likes|saves|views|shares}, or a configured one; default: likes")
	set.StringVar(&zone, "timezone", "", "`ZONE` of times without a UTC offset, such as Europe/Berlin or +05:30; default: UTC")
	set.StringVar(&timeFormat, "time-format", "", "how to read ambiguous times {dmy|mdy|unix|excel}")
	set.StringVar(&defaultTime, "default-time", "", "`TIME` of rows without a liked_at, or now; default: unknown, and older than all others")

	return func() (c importer.ReaderConfig, err error) {
		c.ItemType = itemType
		c.ExactIDs = exactIDs
		if c.Layout, err = layout(); err != nil {
			return c, err
		}
		if c.Table, err = importer.ParseTable(kind); err != nil {
			return c, cli.Usagef("--kind: %w", err)
		}
		hasLikeFlags := *counter+zone+timeFormat+defaultTime != ""
		if c.Table != "" && hasLikeFlags {
			return c, cli.Usagef("%s have no counter and no time; leave out --counter, --timezone, --time-format and --default-time", kind)
		}
		if c.Rules, err = parseRules(where, mappings, constants, ignored); err != nil {
			return c, err
		}

		if zone != "" {
			if c.Zone, err = importer.ParseZone(zone); err != nil {
				return c, cli.Usagef("--timezone: %w", err)
			}
		}
		if c.TimeFormat, err = importer.ParseTimeFormat(timeFormat); err != nil {
			return c, cli.Usagef("--time-format: %w", err)
		}
		switch defaultTime {
		case "":
		case "now":
			c.DefaultTime = time.Now().UTC()
		default:
			if c.DefaultTime, err = importer.ParseTime(defaultTime, c.Zone); err != nil {
				return c, cli.Usagef("--default-time: %w", err)
			}
		}
		return c, nil
	}
}
