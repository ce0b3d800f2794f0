package setup

import (
	"embed"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"likectl/cmd/internal/cli"
	"likectl/configs"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/tiers"
)

//go:embed starters
var starters embed.FS

func newInitCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Print a configuration for a tier: an example, or the target of a migration",
		Long: `Print a configuration for the tier given with --tier.

--short prints only the keys that an app needs. At tier 1 it uses SQLite, and runs as it is.

--from prints the target for likectl migrate: the settings of that file, with its database, item
types and rules, and with the backends that the tier adds or without those that it lacks. It copies
no comments, and nothing from the environment. --set changes a key, such as a backend's address.
For a service that runs without a file, give --set alone.

Without these, it prints every key with a comment. Tier 1 lists the keys that all tiers have,
and a higher tier what it adds.

Backends that you have not named get example addresses: put in yours.`,
		Example: `  likectl config init --short > tier1.yaml
  likectl config init --from tier1.yaml --tier 2 --set redis.addrs=redis:6379 > tier2.yaml
  likectl config init --set postgres.dsn=postgres://likectl@db/likectl > postgres.yaml
  likectl config init --tier 3`,
		Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	brief := flags.Bool("short", false, "print only the keys that an app needs")
	from := flags.String("from", "", "keep the settings of the configuration in this `FILE`")
	overrides := flags.StringArray("set", nil, "`KEY=VALUE` to put into the result; repeatable")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		tier, err := cmd.Flags().GetInt("tier")
		if err != nil {
			return err
		}
		if err := checkInitFlags(cmd.Flags(), tier); err != nil {
			return err
		}
		switch {
		case cmd.Flags().Changed("from") || cmd.Flags().Changed("set"):
			return printTarget(cmd, *from, tier, *overrides)
		case *brief:
			return printShort(cmd.OutOrStdout(), tier)
		default:
			return printExample(cmd.OutOrStdout(), tier)
		}
	}
	return cmd
}

func checkInitFlags(flags *pflag.FlagSet, tier int) error {
	other := ""
	flags.Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"tier", "short", "from", "set"}, f.Name) {
			other = f.Name
		}
	})
	switch from := flags.Changed("from"); {
	case other != "":
		return cli.Usagef("config init takes only --tier, --short, --from and --set, not --%s", other)
	case tier < 1 || tier > tiers.Built:
		return cli.Usagef("--tier is %d, want 1 to %d", tier, tiers.Built)
	case from && flags.Changed("short"):
		return cli.Usagef("--from and --short exclude each other: --from adds only the keys that the tier needs")
	case from && !flags.Changed("tier"):
		return cli.Usagef("--from needs the tier to write a configuration for, such as --tier 2")
	case from && flags.Lookup("from").Value.String() == "":
		return cli.Usagef("--from is empty, want a file; leave it out for a service that runs without one")
	case flags.Changed("set") && flags.Changed("short"):
		return cli.Usagef("--set and --short exclude each other: save the short file, and give it with --from")
	default:
		return nil
	}
}

// printTarget prints a file's configuration for another tier, and says what is left to do.
func printTarget(cmd *cobra.Command, from string, tier int, overrides []string) error {
	target, err := config.ForTier(from, tier, overrides)
	if err != nil {
		return usageerr.Mark(err)
	}
	if _, err := cmd.OutOrStdout().Write(target.YAML); err != nil {
		return err
	}
	if len(target.Examples) > 0 {
		cmd.PrintErrln("Put in your own values, or use --set:", strings.Join(target.Examples, ", "))
	}
	if own, err := config.Load("", nil); err == nil && from == "" && cli.FolderHasRules(cmd.Context(), own) {
		cmd.PrintErrf("The result lacks the rules of the service in %s. If that has a file, add --from FILE.\n", own.Data)
	}
	if target.HasPassword {
		cmd.PrintErrln("The result contains a password: protect its file.")
	}
	return nil
}

// printShort prints the backends of a tier, followed by the keys that an app needs.
func printShort(w io.Writer, tier int) error {
	backends, err := starters.ReadFile(fmt.Sprintf("starters/tier%d.yaml", tier))
	if err != nil {
		return err
	}
	appKeys, err := starters.ReadFile("starters/app.yaml")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "%s\n%s", backends, appKeys)
	return err
}

// printExample prints a tier's example file from configs/. The examples refer to files in the repository, which the
// user may not have, so printExample rewrites those references.
func printExample(w io.Writer, tier int) error {
	name := fmt.Sprintf("tier%d.yaml", tier)
	text, err := configs.Tiers.ReadFile(name)
	if err != nil {
		return err
	}
	// The example for tier 5 leaves the region key empty. Fill it in, so that the printed file is valid.
	pairs := []string{"configs/" + name, "likectl.yaml", "\nregion: \"\"", "\nregion: us-west"}
	for other := 1; other <= tiers.Built; other++ {
		file := fmt.Sprintf("tier%d.yaml", other)
		command := fmt.Sprintf("`likectl config init --tier %d`", other)
		pairs = append(pairs, "configs/"+file, command, file, command)
	}
	_, err = strings.NewReplacer(pairs...).WriteString(w, string(text))
	return err
}
