package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"likectl/cmd/cli"
	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/doctor"
)

// printPlan prints a plan without executing it, and returns an error if the plan is not feasible.
func printPlan(w io.Writer, o Options, s *migrate.Status) (err error) {
	p := s.Plan
	if o.Output == cli.JSON {
		err = json.NewEncoder(w).Encode(s)
	} else {
		_, err = io.WriteString(w, planText(p))
	}
	if err == nil && !p.Feasible() {
		err = errors.New("the target cannot be used; nothing was changed")
	}
	return err
}

func planText(p *migrate.Plan) string {
	var b strings.Builder
	printWarnings(&b, p)
	switch {
	case !p.Feasible():
		return b.String()
	case len(p.Route) == 1:
		return fmt.Sprintf("The service is at %v already. Nothing was changed.\n", p.Route[0])
	case len(p.Findings) > 0:
		fmt.Fprintf(&b, "The target can be used: none of %s failed.\n\n", cli.Count(int64(len(p.Findings)), "check"))
	}
	move := ""
	for _, step := range p.Steps {
		if step.Move != move {
			move = step.Move
			fmt.Fprintf(&b, "From %s:\n", move)
		}
		fmt.Fprintf(&b, "  %-8s %s\n           about %v; undo: %s\n", step.Command, step.Does, step.Estimate, step.Undo)
	}
	fmt.Fprintf(&b, "\nEstimated for about %s and %s from a short measurement, at up to %d rows/s.\nNothing was changed. `likectl migrate start` or `run` with --execute begins.\n",
		cli.Count(p.Edges, "edge"), cli.Count(p.Counts, "count"), p.MaxRate)
	return b.String()
}

// printWarnings prints the plan's warnings and failed checks in the format of `likectl doctor`.
func printWarnings(w io.Writer, p *migrate.Plan) {
	for _, f := range p.Findings {
		if f.State != doctor.OK {
			_, _ = fmt.Fprintf(w, "%-4s  %s: %s\n      %s\n      -> %s\n", f.State, f.Check, strings.Join(strings.Fields(f.Found), " "), f.Means, f.Do)
		}
	}
}

// headline returns a line with the current source tier, target tier and phase of the migration.
func headline(s *migrate.Status) string {
	r := &s.Record
	line := fmt.Sprintf("tier %d -> %d: %s", r.Side(migrate.Source).Tier, r.Side(migrate.Target).Tier, s.Phase)
	switch last := r.Route[len(r.Route)-1]; {
	case !r.Active():
	case r.Returning:
		line += fmt.Sprintf(" (rolling back to %v)", last)
	case r.Goal == migrate.RolledBack:
		line += fmt.Sprintf(" (rolling back to %v)", r.Route[0])
	case r.Rung+2 < len(r.Route):
		line += fmt.Sprintf(" (on the way to %v)", last)
	}
	return line
}

// details returns the text that follows a headline: the progress, the lag, and any reason why the migration is waiting.
func details(s *migrate.Status) string {
	var b strings.Builder
	p := s.Record.Progress
	if p.Work != "" {
		fmt.Fprintf(&b, "; %s: %d", p.Work, p.Done)
		if p.Total > p.Done {
			fmt.Fprintf(&b, " of about %d (%d%%)", p.Total, 100*p.Done/p.Total)
		}
	}
	if p.Rate > 0 && !s.Record.Paused {
		if fmt.Fprintf(&b, ", %.0f/s", p.Rate); p.Total > p.Done {
			fmt.Fprintf(&b, ", ETA %v", time.Duration(float64(p.Total-p.Done)/p.Rate+1)*time.Second)
		}
	}
	if s.Record.Active() && s.Record.Copies() {
		fmt.Fprintf(&b, "; lag %s", cli.Count(s.Record.Lag, "change"))
	}
	if why := s.Waiting(); why != "" {
		b.WriteString("; " + why)
	}
	if p.Problem != "" {
		b.WriteString("; retrying after: " + p.Problem)
	}
	return b.String()
}

func printStatus(w io.Writer, output cli.Output, s *migrate.Status) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(struct {
			*migrate.Status
			Waiting string `json:"waiting,omitempty"`
		}{s, s.Waiting()})
	}
	var b strings.Builder
	r := &s.Record
	if !r.Exists() {
		fmt.Fprintf(&b, "Tier %d serves. It has never been migrated.\n", s.Tier)
	} else {
		fmt.Fprintf(&b, "%s%s\n", headline(s), details(s))
	}
	if v := r.Verified; v != nil && r.Active() && (v.Checked > 0 || !r.Repartitions()) { // a change of the topic skips it
		fmt.Fprintf(&b, "Verified %s at %s: %s, %d repaired.\n", cli.Count(v.Checked, "row"), v.Ended.UTC().Format(time.RFC3339), cli.Count(v.Differences, "difference"), v.Repaired)
		for _, e := range v.Examples {
			fmt.Fprintf(&b, "  %s\n", e)
		}
	}
	if r.Exists() {
		topic := ""
		if r.Repartitions() {
			topic = " with topic " + r.Side(r.Serving()).Topic
		}
		fmt.Fprintf(&b, "Tier %d serves%s.%s\n%s", s.Tier, topic, advice(r), regionsAdvice(r))
	}
	migrating := r.Active() && len(s.Instances) > 0
	if migrating || len(s.Instances) > 1 || len(s.UnknownSpools) > 0 {
		b.WriteString("\n")
		_ = cli.PrintTable(&b, instanceRows(s)) // writing to memory cannot fail
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// advice says what the operator can do next.
func advice(r *migrate.Record) string {
	switch {
	case !r.Arrived() && r.Goal == migrate.Finished && !r.Returning:
		return " The migration goes on until it has finished; `cutover` makes it stop while it can be rolled back."
	case !r.Arrived() || r.Step == migrate.RolledBack || r.Returning:
		return ""
	case r.Step == migrate.Finished:
		return " No restart is needed; " + sides.RestartAdvice(r.Side(migrate.Target)) + "."
	case r.Verified != nil && r.Verified.Left() > 0:
		return " Next: `likectl migrate verify --repair --execute`, or `rollback`."
	case r.Step == migrate.Prepared:
		return " Next: `likectl migrate cutover --execute`, or `rollback`."
	default:
		return " Next: `likectl migrate finish --execute`, or `rollback`."
	}
}

// regionsAdvice tells the operator what to do about regions that the migration adds or removes.
func regionsAdvice(r *migrate.Record) (text string) {
	kept, other := r.Side(r.Serving()), r.Side(r.Serving().Other())
	joined, left := strings.Join(kept.RegionsBeyond(other), ", "), strings.Join(other.RegionsBeyond(kept), ", ")
	if joined != "" && r.Arrived() && r.Serving() == migrate.Target {
		if text = "New regions, ready for traffic: " + joined + ".\n"; kept.Embedded {
			text += "They listen on the ports after the home region's, if free; the server's log names them.\n"
		}
	}
	if left != "" && !r.Active() && !kept.Embedded {
		text += "Removed regions: " + left + ". Stop their MirrorMakers and delete their data, which erasures no longer reach.\n"
	}
	return text
}

func instanceRows(s *migrate.Status) [][]string {
	rows := append(make([][]string, 0, 1+len(s.Instances)), []string{"INSTANCE", "TIER", "SPOOLED", "STATE"})
	for _, m := range s.Listed() {
		state := "up to date"
		switch {
		case !m.Alive():
			state = "silent for " + m.Silent.Round(time.Second).String()
		case m.Problem != "":
			state = m.Problem
		case m.Confirmed != s.Record.Sequence:
			state = "following"
		}
		rows = append(rows, []string{m.Name, strconv.Itoa(m.Tier), spooled(m), state})
	}
	return rows
}

func spooled(m migrate.Member) string {
	if m.SpoolUnknown() && m.Spooled == 0 {
		return "unknown"
	}
	return strconv.Itoa(m.Spooled)
}
