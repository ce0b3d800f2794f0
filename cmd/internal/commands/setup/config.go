package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
)

// NewConfigCmd returns the command with its subcommands.
func NewConfigCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Create, show or check the configuration without connecting to anything",
		Long: `Show or check the configuration that a server would have with the same flags,
environment and file. The first that sets a key wins: flag, environment
(LIKECTL_POSTGRES_DSN for postgres.dsn), file, default. Nothing is changed,
and no backend is contacted: likectl doctor checks those.`,
		Args: cobra.NoArgs,
	}
	cli.AddStoreFlags(cmd)
	cli.AddServeFlags(cmd)

	addSubcommand := func(use, short, example string, run func(io.Writer, cli.Output, *config.Explained) error) {
		var output cli.Output
		c := &cobra.Command{
			Use: use, Short: short, Example: example, Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				e, err := cli.ReadStartup(cmd)
				if err != nil {
					return err
				}
				if use == "validate" && len(e.Problems) == 0 {
					checkStartup(cmd, e)
				}
				return run(cmd.OutOrStdout(), output, e.Explained)
			},
		}
		cli.OutputFlag(c, &output)
		cmd.AddCommand(c)
	}

	addSubcommand("print", "Print every key with its value and its origin; secrets are redacted",
		"  likectl config print -c configs/tier1.yaml\n  LIKECTL_WRITE_LANES=4 likectl config print --output json", printConfig)
	addSubcommand("validate", "List all that serve would refuse in the configuration and its files (exit code 2)",
		"  likectl config validate -c configs/tier1.yaml", validateConfig)
	cmd.AddCommand(newInitCmd())
	return cmd
}

// checkStartup runs the startup checks that need no backend, and adds their findings to e.Problems.
func checkStartup(cmd *cobra.Command, e *cli.Startup) {
	if err := cli.CheckStores(cmd, e.Config); err != nil {
		e.Problems = append(e.Problems, config.Problem{Key: "tier", Text: err.Error()})
	}
	if err := e.Config.CheckNewStore(); err != nil && len(e.Problems) == 0 {
		e.Problems = append(e.Problems, config.Problem{Key: "embedded", Text: err.Error()})
	}
	e.Problems = append(e.Problems, e.Config.Preflight(cmd.Context())...)
	if warning := e.Config.StoreWarning(); warning != "" && len(e.Problems) == 0 {
		cmd.PrintErrln("warning:", warning)
	}
}

// printConfig prints every setting, even if the configuration is invalid.
func printConfig(w io.Writer, output cli.Output, e *config.Explained) error {
	if output == cli.JSON {
		return errors.Join(json.NewEncoder(w).Encode(e.Settings), usageerr.Mark(e.Err()))
	}
	const valueWidth = 28 // so that a long list leaves room for the origins
	rows := [][]string{{"KEY", "VALUE", "ORIGIN"}}
	for _, s := range e.Settings {
		value := strings.Join(cli.Wrap(s.Text(), valueWidth), "\n")
		if value == "" {
			value = `""`
		}
		rows = append(rows, []string{s.Key, value, s.Origin})
	}
	_, err := io.WriteString(w, cli.WrapTable(rows))
	return errors.Join(err, usageerr.Mark(e.Err()))
}

// configVerdict is the JSON output of `likectl config validate`.
type configVerdict struct {
	File     string           `json:"file"`
	Valid    bool             `json:"valid"`
	Problems []config.Problem `json:"problems"`
}

// validateConfig reports the problems in a configuration, or prints that it is valid.
func validateConfig(w io.Writer, output cli.Output, e *config.Explained) error {
	if output == cli.JSON {
		v := configVerdict{e.File, len(e.Problems) == 0, append([]config.Problem{}, e.Problems...)}
		return errors.Join(json.NewEncoder(w).Encode(v), usageerr.Mark(e.Err()))
	}
	if err := usageerr.Mark(e.Err()); err != nil {
		return err
	}
	what := "the configuration is valid"
	if e.File != "" {
		what = e.File + " is valid"
	}
	_, err := fmt.Fprintln(w, what)
	return err
}
