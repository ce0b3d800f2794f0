package users

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
)

// mergeReport holds the command's options and its output.
type mergeReport struct {
	From     string            `json:"from"`
	Into     string            `json:"into"`
	DryRun   bool              `json:"dry_run"`
	Counters []itemmerge.Moved `json:"counters"`
}

// NewMergeItemsCmd returns the command.
func NewMergeItemsCmd() *cobra.Command {
	var r mergeReport
	var at service.Target
	var output cli.Output
	cmd := &cobra.Command{
		Use:   "merge-items --from TYPE:ID --into TYPE:ID",
		Short: "Move an item's likes and views to another item; it cannot be undone",
		Long: `Merge a duplicate into another item. The second item gets the likes, saves and other
reactions of both; a user who liked both counts once. Views, shares and other tallies
are added. This cannot be undone.

The first item is marked as deleted, so requests for it get 404. The second can be
liked throughout. If the command is interrupted, run it again; nothing counts twice.`,
		Example: `  likectl merge-items --from post:41 --into post:42 --dry-run
  likectl merge-items --from post:41 --into reel:7 --admin http://127.0.0.1:9090`,
		Args: cobra.NoArgs,
	}
	cli.UseTarget(cmd, &at)
	set := cmd.Flags()
	set.StringVar(&r.From, "from", "", "the item `TYPE:ID` is merged and deleted")
	set.StringVar(&r.Into, "into", "", "into the item `TYPE:ID`")
	set.BoolVar(&r.DryRun, "dry-run", false, "show what would be moved, change nothing")
	cli.OutputFlag(cmd, &output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if r.From == "" || r.Into == "" {
			return cli.Usagef("--from and --into are both needed, such as --from post:41 --into post:42; nothing was changed")
		}
		err := at.With(cmd.Context(), service.Options{}, func(svc *service.Service) error {
			cli.NameStore(cmd.ErrOrStderr(), output, svc.Name)
			return r.merge(cmd.Context(), svc)
		})
		if err != nil {
			return err
		}
		return r.print(cmd.OutOrStdout(), output)
	}
	return cmd
}

func (r *mergeReport) merge(ctx context.Context, svc *service.Service) (err error) {
	request := itemmerge.Request{DryRun: r.DryRun}
	// Resolve the ids twice. The first pass only validates them, so that nothing is stored if either is invalid. The
	// second pass creates any missing keys.
	for _, mode := range []ids.Mode{ids.Fresh, ids.Create} {
		if err != nil || mode == ids.Create && r.DryRun {
			break
		}
		if request.From, err = svc.Item(ctx, mode, r.From); err == nil {
			request.Into, err = svc.Item(ctx, mode, r.Into)
		}
	}
	if err == nil {
		r.Counters, err = svc.MergeItems(ctx, request)
	}
	const again = "the first item may be deleted and partly moved; run the command again to finish"
	switch {
	case err == nil:
		return nil
	case errors.Is(err, likes.ErrInvalid):
		return cli.Usagef("%w; nothing was changed", err)
	case r.DryRun:
		return cli.Unchanged(err)
	case ctx.Err() != nil:
		return cli.WithCode(cli.Interrupted, errors.New("interrupted; "+again))
	default:
		return fmt.Errorf("%w; %s", err, again)
	}
}

func (r *mergeReport) print(w io.Writer, output cli.Output) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(r)
	}
	rows := [][]string{{"COUNTER", "ADDED", "HAD BOTH"}}
	for _, m := range r.Counters {
		rows = append(rows, []string{m.Counter, strconv.FormatInt(m.Added, 10), strconv.FormatInt(m.Both, 10)})
	}
	last := fmt.Sprintf("%s is merged into %s and deleted", r.From, r.Into)
	if r.DryRun {
		last = "nothing was changed: this was a dry run. Without --dry-run it is done at once and cannot be undone"
	}
	if !slices.ContainsFunc(r.Counters, func(m itemmerge.Moved) bool { return m.Added+m.Both > 0 }) {
		last += fmt.Sprintf("\nnote: %s has nothing to move: check the id. PUT /v1/items restores an item that was deleted by mistake", r.From)
	}
	if err := cli.PrintTable(w, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, last)
	return err
}
