package app

import (
	"context"

	"likectl/cmd/cli"
	"likectl/pkg/ids"
	"likectl/pkg/store/tables"
)

// checkNormalization refuses a change of ids.nfc or ids.lowercase_uuids that would separate an id
// from its data. stored is the setting that the store was last used with.
func (t *Tier) checkNormalization(ctx context.Context, stored ids.Text) error {
	want := t.cfg.IDs.Text()
	if want.NFC == stored.NFC && want.LowercaseUUIDs == stored.LowercaseUUIDs {
		return nil
	}
	switchedOff := stored.NFC && !want.NFC || stored.LowercaseUUIDs && !want.LowercaseUUIDs
	return tables.Walk(ctx, t.tables()[0], tables.TextIDs, func(rows []tables.Row) error {
		for _, row := range rows {
			if switchedOff {
				return cli.Usagef("the store normalizes its ids; nothing was changed; set ids.nfc to %t and ids.lowercase_uuids to %t", stored.NFC, stored.LowercaseUUIDs)
			}
			if want.Normalize(row.Bytes) != row.Bytes {
				return cli.Usagef("the store has ids that ids.nfc or ids.lowercase_uuids would make unreachable, such as the one that `likectl key --number %d` shows; "+
					"nothing was changed; leave the setting out, or export the likes and import them into a new store that has it", row.N[0])
			}
		}
		return nil
	})
}
