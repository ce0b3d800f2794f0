package tiertools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service/allregions"
	"likectl/migrate/regionsync"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/tiers/tier5"
)

func promoteCmd(cfg *config.Config) *cobra.Command {
	var output cli.Output
	cmd := &cobra.Command{
		Use:   "promote NAME",
		Short: "Make another region the home region, planned or after a loss",
		Long: `Make a region the home region, which stores changes of items, blocks and follows, begins erasures
and registers text ids. Running servers follow within seconds, and no configuration changes.

If the old home is in reach, no data is lost. Otherwise --lost is needed. When the old home comes
back, it follows the new one; run the command again then to list the changes that were lost.

Without --execute it only says what would happen. If it is interrupted, run it again: until it has
finished, those changes get 503. Likes go on.`,
		Example: `  likectl regions promote eu-west -c configs/tier5.yaml
  likectl regions promote eu-west -c configs/tier5.yaml --lost --execute`,
		Args: cobra.ExactArgs(1),
	}
	cli.OutputFlag(cmd, &output)
	lost := cmd.Flags().Bool("lost", false, "promote even if the old home is out of reach")
	execute := cmd.Flags().Bool("execute", false, "carry the promotion out")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withRegions(cmd, *cfg, output, func(all *allregions.Regions, known tier5.Topology) error {
			p, err := all.Promote(cmd.Context(), args[0], *lost, *execute)
			switch {
			case err != nil && *execute && !errors.Is(err, likes.ErrInvalid):
				return fmt.Errorf("%w; the promotion is not complete; run the command again", err)
			case err != nil:
				return err
			case output == cli.JSON:
				return json.NewEncoder(cmd.OutOrStdout()).Encode(p)
			}
			_, err = io.WriteString(cmd.OutOrStdout(), promotionText(p, known.Epoch))
			return err
		})
	}
	return cmd
}

// promotionText describes the result of a promotion or of its dry run, including the data that is lost.
func promotionText(p regionsync.Promoted, epochBefore int64) string {
	var b strings.Builder
	if p.Epoch == epochBefore {
		fmt.Fprintf(&b, "%s is the home region already (epoch %d). Nothing was changed.\n", p.To, p.Epoch)
		for _, d := range p.Dropped {
			fmt.Fprintf(&b, "%s had accepted changes that are lost. Send them again:\n", d.Region)
			for _, table := range slices.Sorted(maps.Keys(d.Rows)) {
				fmt.Fprintf(&b, "  %s in %s\n", cli.Count(int64(d.Rows[table]), "row"), table)
			}
			for _, item := range d.Items {
				fmt.Fprintf(&b, "  item %s\n", item)
			}
		}
		return b.String()
	}

	verb := "would replace"
	if p.Executed {
		verb = "has replaced"
	}
	fmt.Fprintf(&b, "%s %s %s as the home region (epoch %d).\n", p.To, verb, p.From, p.Epoch)
	if len(p.Unreachable) > 0 {
		fmt.Fprintf(&b, "Out of reach: %s. Erasures get no receipt until they are back or removed with `likectl regions leave`.\n", strings.Join(p.Unreachable, ", "))
	}

	if p.Lost {
		since := "that no region in reach has copied"
		if !p.LostAfter.IsZero() {
			since = "after " + p.LostAfter.UTC().Format(time.RFC3339) + ", at most"
		}
		fmt.Fprintf(&b, "Lost: changes of items, blocks and follows made in %s %s. Send them again.\n"+
			"Lost unless %[1]s comes back: its last erasures, and the likes that it had not mirrored.\n"+
			"Taken from the other regions: %[3]s and %[4]s.\n", p.From, since, cli.Count(int64(p.Rows), "row"), cli.Count(int64(p.Erasures), "erasure"))
	} else {
		fmt.Fprintf(&b, "No data is lost, since %s is in reach.\n", p.From)
	}

	if !p.Executed {
		flags := "--execute"
		if p.Lost {
			flags = "--lost --execute"
		}
		fmt.Fprintf(&b, "Nothing was changed. Add %s to promote.\n", flags)
	}
	return b.String()
}
