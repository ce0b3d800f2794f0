package config

import (
	_ "embed" // for short.yaml
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"likectl/cmd/cli"
	"likectl/configs"
	"likectl/tiers"
)

//go:embed short.yaml
var shortExample string

func newInitCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Print a commented configuration for a tier, to be edited",
		Long: `Print a commented configuration for the tier given with --tier. Its backends have example
addresses: put in yours. The other flags do not apply.

Tier 1 lists the keys that all tiers have. A higher tier lists only what it adds.
--short prints only the keys that an app needs, for tier 1 on SQLite. It runs as it is.`,
		Example: "  likectl config init --short > likectl.yaml\n  likectl config init --tier 2 > likectl.yaml",
		Args:    cobra.NoArgs,
	}
	short := cmd.Flags().Bool("short", false, "print only the keys that an app needs")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		tier, err := cmd.Flags().GetInt("tier")
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if f.Name != "tier" && f.Name != "short" {
				err = cli.Usagef("config init takes only --tier or --short, not --%s; edit the file that it prints", f.Name)
			}
		})
		switch {
		case err != nil:
		case !*short:
			err = printExample(cmd.OutOrStdout(), tier)
		case tier != 1:
			err = cli.Usagef("--short is for tier 1; leave it out to see the keys that tier %d adds", tier)
		default:
			_, err = io.WriteString(cmd.OutOrStdout(), shortExample)
		}
		return err
	}
	return cmd
}

// printExample prints a tier's example file from configs/. The examples refer to files in the repository, which the
// user may not have, so printExample rewrites those references.
func printExample(w io.Writer, tier int) error {
	name := fmt.Sprintf("tier%d.yaml", tier)
	text, err := configs.Tiers.ReadFile(name)
	if err != nil {
		return cli.Usagef("--tier is %d, want 1 to %d", tier, tiers.Built)
	}
	// The example for tier 5 leaves the region key empty. Fill it in, so that the printed file is valid.
	pairs := []string{"configs/" + name, "likectl.yaml", "\nregion: \"\"", "\nregion: us-west"}
	for other := 1; other <= tiers.Built; other++ {
		file, command := fmt.Sprintf("tier%d.yaml", other), fmt.Sprintf("`likectl config init --tier %d`", other)
		pairs = append(pairs, "configs/"+file, command, file, command)
	}
	_, err = strings.NewReplacer(pairs...).WriteString(w, string(text))
	return err
}
