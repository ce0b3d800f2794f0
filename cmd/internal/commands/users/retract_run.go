package users

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/progress"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/moderation"
)

type retractReport struct {
	DryRun bool `json:"dry_run"`
	Listed int  `json:"listed"`
	// Users is the number of users who had a selected reaction.
	Users     int              `json:"users"`
	Retracted int64            `json:"retracted"`
	Counters  map[string]int64 `json:"counters"`
	// MergedInto is [moderation.Retracted.MergedInto].
	MergedInto map[string]string `json:"merged_into,omitempty"`
}

func (o *retractOptions) run(ctx context.Context, svc *service.Service, out, errOut io.Writer) error {
	if err := o.checkIDs(ctx, svc); err != nil {
		return cli.Unchanged(usageerr.Mark(err))
	}
	if !o.noWait {
		if err := svc.Barrier(ctx); err != nil {
			return cli.Unchanged(fmt.Errorf("%w; --no-wait takes back the reactions that are already stored", err))
		}
	}
	r, err := o.retract(ctx, svc.Moderator, errOut)
	if err == nil && !o.noWait && !r.DryRun {
		err = svc.Barrier(ctx)
	}
	left := fmt.Sprintf("at least %s retracted; run the command again to finish", cli.Count(r.Retracted, "reaction"))
	if r.DryRun {
		left = "nothing was changed"
	}
	switch {
	case err == nil:
		return r.print(out, o.output)
	case ctx.Err() != nil:
		return cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted; %s", left))
	default:
		return fmt.Errorf("%w; %s", err, left)
	}
}

// checkIDs finds a mistake in the flags before the first user is changed.
func (o *retractOptions) checkIDs(ctx context.Context, svc *service.Service) (err error) {
	if o.file == "" && !o.selection.AllUsers {
		_, err = svc.IDs.Parse(ctx, ids.Users, ids.Fresh, o.users...)
	}
	if err == nil && len(o.users) > 0 {
		trial := o.selection
		trial.User, trial.DryRun = o.users[0], true
		_, err = svc.Moderator.Retract(ctx, trial)
	}
	return err
}

// retract removes the selected reactions while it shows progress. It returns the report even on failure.
func (o *retractOptions) retract(ctx context.Context, m moderation.Moderator, errOut io.Writer) (*retractReport, error) {
	r := &retractReport{DryRun: o.selection.DryRun, Listed: len(o.users), Counters: map[string]int64{}}
	affected := map[int64]bool{}
	var mu sync.Mutex
	var finished int64

	// Progress counts the finished users, or the reactions if only one user is listed.
	unit, done, total := "users", &finished, int64(r.Listed)
	if r.Listed == 1 {
		unit, done, total = "reactions", &r.Retracted, 0
	}
	if o.selection.AllUsers {
		r.Listed = 0
	}
	defer progress.Start(errOut, unit, func() progress.Sample {
		mu.Lock()
		defer mu.Unlock()
		return progress.Sample{Done: *done, Total: total}
	}).Stop()

	return r, moderation.RetractAll(ctx, m, o.users, o.selection, func(user int, step moderation.Retracted) {
		mu.Lock()
		defer mu.Unlock()
		r.MergedInto = step.MergedInto
		for counter, n := range step.Counters {
			r.Counters[counter] += n
			r.Retracted += n
		}
		for _, id := range step.Users {
			affected[int64(id)] = true
		}
		if len(step.Counters) > 0 && !o.selection.AllUsers {
			affected[int64(user)] = true
		}
		r.Users = len(affected)
		if step.Next.Counter == 0 {
			finished++
		}
	})
}

func (r *retractReport) print(w io.Writer, output cli.Output) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(r)
	}
	for _, item := range slices.Sorted(maps.Keys(r.MergedInto)) {
		note := fmt.Sprintf("%s was merged into %s, so this selects the reactions to %[2]s, its own included", item, r.MergedInto[item])
		if err := cli.PrintTable(w, [][]string{{note}}); err != nil {
			return err
		}
	}
	if r.Retracted == 0 {
		return cli.PrintTable(w, [][]string{{"no reaction matches, so nothing was changed; likectl user ID shows a user's reactions"}})
	}
	rows := append(make([][]string, 0, len(r.Counters)+2), []string{"COUNTER", "REACTIONS"})
	for _, counter := range slices.Sorted(maps.Keys(r.Counters)) {
		rows = append(rows, []string{counter, fmt.Sprint(r.Counters[counter])})
	}
	last := fmt.Sprintf("%s of %s", cli.Count(r.Retracted, "reaction"), cli.Count(int64(r.Users), "user"))
	if r.Listed > 0 {
		last += fmt.Sprintf(" (%d listed)", r.Listed)
	}
	if r.DryRun {
		return cli.PrintTable(w, append(rows, []string{"would take back " + last + "; nothing was changed: this was a dry run"}))
	}
	return cli.PrintTable(w, append(rows, []string{"took back " + last}))
}
