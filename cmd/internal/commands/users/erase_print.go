package users

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func printReceipt(w io.Writer, output cli.Output, r erase.Receipt) error {
	if output == cli.JSON {
		return writeJSON(w, r)
	}
	merged := "no"
	if r.Merged {
		merged = "yes"
	}
	rows := [][]string{
		{"user_hash", r.UserHash},
		{"store", r.Store},
		{"begun_at", erasureTime(r.BegunAt)},
		{"finished_at", erasureTime(r.FinishedAt)},
		{"merged", merged},
		{"edges", number(r.Edges)},
		{"tombstones", number(r.Tombstones)},
		{"relations", number(r.Relations)},
		{"log_expires_at", erasureTime(r.LogExpiresAt)},
		{"backups_expire_at", erasureTime(r.BackupsExpireAt)},
		{"signature", r.Signature},
	}
	if r.Remains != "" {
		rows = append(rows, []string{"remains", r.Remains})
	}
	if r.Edges+r.Tombstones+r.Relations == 0 {
		rows = append(rows, []string{"note", "there was nothing of this user: check the id; all writes for it are refused from now on"})
	}
	_, err := io.WriteString(w, cli.WrapTable(rows))
	return err
}

func erasureTime(t time.Time) string {
	if t.IsZero() {
		return "not yet"
	}
	return t.UTC().Format(time.RFC3339)
}

func number(n int64) string { return strconv.FormatInt(n, 10) }

// erasePreview is the output of a dry run.
type erasePreview struct {
	User       string `json:"user_id"`
	Into       string `json:"into_user_id,omitempty"`
	Target     string `json:"target"`
	DryRun     bool   `json:"dry_run"`
	State      string `json:"state"`
	Edges      int64  `json:"edges"`
	Tombstones int64  `json:"tombstones"`
	Relations  int64  `json:"relations"`
}

// These are the erasure states that a dry run reports for a user.
const (
	stateNone       = "not erased"
	stateUnfinished = "erasure begun, not finished"
	stateFinished   = "erased"
)

func eraseDryRun(ctx context.Context, out io.Writer, o eraseOptions, e *service.Service) error {
	at, begun, err := e.Erasure(ctx, o.User)
	if err != nil {
		return err
	}
	left, err := e.Remains(ctx, o.User)
	if err != nil {
		return err
	}
	p := erasePreview{
		User: o.Name, Into: o.IntoName, Target: e.Name, DryRun: true, State: stateOf(at, begun),
		Edges: left.Edges, Tombstones: left.Tombstones, Relations: left.Relations,
	}
	if o.Output == cli.JSON {
		return writeJSON(out, p)
	}
	rows := [][]string{
		{"user", p.User + ", " + p.State},
		{"in", p.Target},
		{"edges", number(p.Edges) + " likes and saves"},
		{"tombstones", number(p.Tombstones) + " likes and saves that were withdrawn"},
		{"relations", number(p.Relations) + " blocks, follows and owned items"},
	}
	if err := cli.PrintTable(out, rows); err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, "nothing was changed: this was a dry run. Without --dry-run it is done at once and cannot be undone")
	return err
}

func stateOf(at store.Erasure, begun bool) string {
	switch {
	case !begun:
		return stateNone
	case at.Finished.IsZero():
		return stateUnfinished
	default:
		return stateFinished
	}
}

func id(u likes.UserID) string { return strconv.FormatInt(int64(u), 10) }

// erasureVerdict is the output of verify.
type erasureVerdict struct {
	User     string          `json:"user_id"`
	Target   string          `json:"target"`
	Erased   bool            `json:"erased"`
	Findings []erase.Finding `json:"findings"`
}

func printFindings(w io.Writer, o eraseOptions, target string, found []erase.Finding) error {
	if o.Output == cli.JSON {
		return writeJSON(w, erasureVerdict{o.Name, target, len(found) == 0, append([]erase.Finding{}, found...)})
	}
	if len(found) == 0 {
		with := ""
		if o.Receipt != "" {
			with = ", and the receipt is good"
		}
		_, err := fmt.Fprintf(w, "user %s is erased: no row in %s names the user%s\n", cli.Word(o.Name), target, with)
		return err
	}
	rows := [][]string{{"FOUND", "WHAT"}}
	for _, f := range found {
		rows = append(rows, []string{f.What, f.Text})
	}
	_, err := io.WriteString(w, cli.WrapTable(rows))
	return err
}

// unfinished is one row in the output of `likectl erase status`.
type unfinished struct {
	User       string    `json:"user_id"`
	Hash       string    `json:"user_hash"`
	Begun      time.Time `json:"begun_at"`
	Merged     bool      `json:"merged"`
	Edges      int64     `json:"edges"`
	Tombstones int64     `json:"tombstones"`
	Relations  int64     `json:"relations"`
}

func newUnfinished(user string, e store.Erasure) unfinished {
	return unfinished{user, e.User.String(), e.Begun.UTC(), e.Merged, e.Edges, e.Tombstones, e.Relations}
}

func printErasureStatus(w io.Writer, output cli.Output, target string, list []unfinished) error {
	if output == cli.JSON {
		return writeJSON(w, map[string]any{"target": target, "unfinished": list})
	}
	if len(list) == 0 {
		_, err := fmt.Fprintf(w, "no erasure and no merge is unfinished in %s\n", target)
		return err
	}
	rows := [][]string{{"USER", "KIND", "BEGUN", "ROWS GONE"}}
	for _, u := range list {
		kind := "erase"
		if u.Merged {
			kind = "merge"
		}
		rows = append(rows, []string{u.User, kind, erasureTime(u.Begun), number(u.Edges + u.Tombstones + u.Relations)})
	}
	if err := cli.PrintTable(w, rows); err != nil {
		return err
	}
	more := ""
	if len(list) == store.MaxErase {
		more = ", perhaps more"
	}
	_, err := fmt.Fprintf(w, "%s unfinished%s in %s\n"+
		"writes for these users are refused. If no process is working on them, run `likectl erase resume`\n", cli.Count(int64(len(list)), "erasure"), more, target)
	return err
}

// summaryJSON is a [erase.Summary] in JSON.
type summaryJSON struct {
	Target     string `json:"target"`
	Users      int64  `json:"users"`
	Already    int64  `json:"already_erased"`
	Edges      int64  `json:"edges"`
	Tombstones int64  `json:"tombstones"`
	Relations  int64  `json:"relations"`
}

// printErasures prints the totals of a run over many users.
func printErasures(w io.Writer, output cli.Output, target string, sum erase.Summary) error {
	if output == cli.JSON {
		return writeJSON(w, summaryJSON{target, sum.Users, sum.Already, sum.Removed.Edges, sum.Removed.Tombstones, sum.Removed.Relations})
	}
	return cli.PrintTable(w, [][]string{
		{"in", target},
		{"erased", cli.Count(sum.Users, "user")},
		{"already", cli.Count(sum.Already, "user") + " that were erased before"},
		{"edges", number(sum.Removed.Edges)},
		{"tombstones", number(sum.Removed.Tombstones)},
		{"relations", number(sum.Removed.Relations)},
	})
}
