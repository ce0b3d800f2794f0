package tiertools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
)

func newSpreadCmd(open moverOpener) *cobra.Command {
	var o slotsOptions
	cmd := &cobra.Command{
		Use:   "spread",
		Short: "Divide items and text ids among the databases while the service runs",
		Long: `Move items and text ids from the first database to the databases of their slots. From then
on, likectl slots move takes them along. Blocks and follows stay in the first database.

Requests continue throughout, even if the command is killed. Run it again to finish, or go
back with --undo. At tier 5 it changes the region that --region names.`,
		Example: `  likectl slots spread -c configs/tier4.yaml --dry-run
  likectl slots spread -c configs/tier4.yaml
  likectl slots spread -c configs/tier4.yaml --undo`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return spreadSlots(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), slotNaming(cmd, o.Output, open), o)
		},
	}
	cmd.Flags().BoolVar(&o.Undo, "undo", false, "move them back to the first database")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "show what would be moved, change nothing")
	cli.OutputFlag(cmd, &o.Output)
	cli.UseConfig(cmd, &o.Config, nil)
	return cmd
}

// itemMove is a move of items and text ids in JSON.
type itemMove struct {
	Slots  string `json:"slots"`
	Source int    `json:"source"`
	Target int    `json:"target"`
}

// spreadSlots moves items and text ids to the databases that own their slots. With o.Undo, it moves them back to the
// first database. A dry run only prints the moves.
func spreadSlots(ctx context.Context, w, talk io.Writer, open moverOpener, o slotsOptions) error {
	return withMover(ctx, open, o, false, func(m *slots.Mover, _ []string) error {
		want, err := newest(ctx, m)
		if err != nil {
			return err
		}
		if o.Undo {
			want.Home = shard.Map{}
		} else if err := service.CheckSpread(ctx, m, o.Config); err != nil {
			return err
		}
		l, _, err := slots.CatalogOf(m.Databases).Newest(ctx)
		if err != nil {
			return err
		}
		var result struct {
			Moves []itemMove `json:"moves"`
			Rows  int64      `json:"rows"`
		}
		result.Moves = []itemMove{}
		table := [][]string{{"SLOTS", "FROM", "TO"}}
		for target := range m.Databases {
			// Plan's error can be ignored, because the target database exists.
			moves, _ := slots.Plan(&store.SlotMap{Home: l.Home}, slots.Want{Slots: want.Home.Of(target), Target: target}, len(m.Databases))
			for _, r := range moves {
				result.Moves = append(result.Moves, itemMove{r.Slots, r.Source, target})
				table = append(table, []string{short(r.Slots), strconv.Itoa(r.Source), strconv.Itoa(target)})
			}
		}
		summary := fmt.Sprintf("dry run: nothing was changed; items and text ids are %s", itemsState(&l, l.Home))
		if m.CopiedItems = reportItems(talk); !o.DryRun {
			if err := service.RecordForRegions(ctx, m, o.Config); err != nil {
				return err
			}
			if result.Rows, err = m.Spread(ctx, !o.Undo); err != nil {
				return err
			}
			summary = fmt.Sprintf("copied %d rows; items and text ids are %s", result.Rows, itemsState(&tables.Layout{Spread: !o.Undo}, shard.Map{}))
		}
		if o.Output == cli.JSON {
			return json.NewEncoder(w).Encode(result)
		}
		if len(result.Moves) > 0 {
			err, summary = cli.PrintTable(w, table), "\n"+summary
		}
		_, e := fmt.Fprintln(w, summary)
		return errors.Join(err, e)
	})
}

// These phrases tell the user where items and text ids are stored.
const inFirst, bySlot, beingMoved = "in the first database", "spread by slot", "being moved"

func itemsState(l *tables.Layout, home shard.Map) string {
	switch {
	case !l.InUse():
		return inFirst
	case l.Spread && l.Move == 0 && l.Home == home:
		return bySlot
	default:
		return beingMoved
	}
}

// reportItems returns a [slots.Mover.CopiedItems] that prints a line every few seconds.
func reportItems(talk io.Writer) func(int, int64) {
	var last time.Time
	return func(source int, rows int64) {
		if time.Since(last) > 5*time.Second {
			last = time.Now()
			_, _ = fmt.Fprintf(talk, "items and text ids from database %d: %d rows copied so far\n", source, rows) // progress output is best effort
		}
	}
}
