package scale

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/tiers"
)

// overview is the README's table. Row N is tier N.
var overview = [][]string{
	{"TIER", "BACKENDS", "COUNTS ARE", "LIKES DURING A DATABASE OUTAGE", "CHOOSE IT WHEN"},
	{"1", "SQLite or Postgres", "always exact", "get 503", "one database carries your load"},
	{"2", "Postgres, Redis", "at most 3 s old, or marked stale", "get 202 and wait on the instance's disk", "reads overload the database, or likes must survive its outage"},
	{"3", "Kafka, sharded Postgres, Redis", "at most 3 s old, or marked stale", "get 202 and wait in Kafka", "writes outgrow one database"},
	{"4", "as tier 3, plus Cassandra", "as at tier 3", "get 202 and wait in Kafka", "one item outgrows a database, or the likes outgrow Postgres"},
	{"5", "tier 4 in each of several active regions", "as at tier 3, plus the delay between regions", "get 202 and wait in Kafka", "you must survive the loss of a region"},
}

// NewTiersCmd returns the command.
func NewTiersCmd() *cobra.Command {
	var output cli.Output
	cmd := &cobra.Command{
		Use:   "tiers [TIER]",
		Short: "Compare the tiers, or show one tier's guarantees",
		Long: `Compare the five tiers. With a tier's number, show its guarantees, and what happens
while each backend is down or after it is lost. The JSON output always has those.`,
		Example: "  likectl tiers\n  likectl tiers 2\n  likectl tiers --output json",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			rows := describeTiers(tiers.Specs())
			if len(args) == 0 {
				return showTiers(cmd.OutOrStdout(), output, rows, overviewText())
			}
			tier, err := strconv.Atoi(args[0])
			if err != nil || len(args) > 1 || tier < 1 || tier > tiers.Built {
				return cli.Usagef("there is no tier %q; give one number from 1 to %d, or the command advise", strings.Join(args, " "), tiers.Built)
			}
			rows = slices.DeleteFunc(rows, func(r tierRow) bool { return r.Tier != tier })
			return showTiers(cmd.OutOrStdout(), output, rows, tierText(rows))
		},
	}
	cli.OutputFlag(cmd, &output)
	cmd.AddCommand(newAdviseCmd())
	return cmd
}

func showTiers(w io.Writer, output cli.Output, rows []tierRow, text string) error {
	if output == cli.JSON {
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		return enc.Encode(rows)
	}
	_, err := io.WriteString(w, text)
	return err
}

func overviewText() string {
	return cli.WrapTable(overview) + `
Start at tier 1, and move up only when the last column applies.
` + "`likectl tiers N` shows one tier in full. `likectl bench plan` finds the tier for a load.\n"
}

// tierText describes one tier. Tier 1 has a row for SQLite and one for Postgres, with the same guarantees.
func tierText(rows []tierRow) string {
	names := make([]string, len(rows))
	losses := [][]string{{"BACKEND", "WHILE IT IS DOWN", "LOST WITH ITS DATA"}}
	for i, r := range rows {
		names[i] = r.Name
		for _, l := range r.Losses {
			losses = append(losses, []string{l.Backend, l.Away, l.Lost})
		}
	}
	r := rows[0]
	guarantees := [][]string{
		{"A SUCCESS MEANS", "COUNTS LAG", "EDGES LAG", "OWN WRITES", "COUNT = EDGES"},
		{r.Ack, r.CountStaleness, r.EdgeStaleness, r.OwnWrites, r.CountEqualsEdges},
	}
	return fmt.Sprintf("Tier %d: %s.\nChoose it when %s.\n\n%s\n%s",
		r.Tier, strings.Join(names, ", or "), overview[r.Tier][4], cli.WrapTable(guarantees), cli.WrapTable(losses))
}

// tierRow holds one tier's guarantees, formatted for output.
type tierRow struct {
	Tier             int    `json:"tier"`
	Name             string `json:"architecture"`
	Ack              string `json:"ack"`
	CountStaleness   string `json:"count_staleness"`
	EdgeStaleness    string `json:"edge_staleness"`
	OwnWrites        string `json:"own_writes"`
	CountEqualsEdges string `json:"count_equals_edges"`
	Losses           []loss `json:"losses"`
}

type loss struct {
	Backend string `json:"backend"`
	Away    string `json:"away"`
	Lost    string `json:"lost"`
}

func describeTiers(specs []tiers.Spec) []tierRow {
	rows := make([]tierRow, len(specs))
	for i, spec := range specs {
		c := spec.Contract
		rows[i] = tierRow{
			Tier: c.Tier, Name: c.Name, Ack: c.Ack.String(),
			CountStaleness: c.CountStaleness.String(), EdgeStaleness: c.EdgeStaleness.String(),
			OwnWrites: "within the lag", CountEqualsEdges: "at rest",
		}
		for _, l := range c.Losses {
			rows[i].Losses = append(rows[i].Losses, loss(l))
		}
		switch {
		case c.CountStaleness == 0:
			rows[i].OwnWrites = "at once"
		case c.ReadYourWrites:
			rows[i].OwnWrites = "with a token"
		}
		if c.CountEqualsEdges {
			rows[i].CountEqualsEdges = "always"
		}
	}
	return rows
}
