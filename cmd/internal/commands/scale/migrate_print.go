package scale

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/migrate"
	"likectl/pkg/config/doctor"
)

// printPlan prints a plan without executing it, and returns an error if the plan is not feasible.
func printPlan(w io.Writer, o migrateOptions, s *migrate.Status) (err error) {
	p := s.Plan
	if o.Output == cli.JSON {
		err = json.NewEncoder(w).Encode(s)
	} else {
		_, err = io.WriteString(w, planText(p, o.executing))
	}
	if err == nil && !p.Feasible() {
		err = errors.New("the target cannot be used; nothing was changed")
	}
	return err
}

func planText(p *migrate.Plan, executing string) string {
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
	move := 0
	for _, step := range p.Steps {
		if step.Command == migrate.ActionStart {
			fmt.Fprintf(&b, "%s\n", title(p.Route[move], p.Route[move+1]))
			move++
		}
		b.WriteString(cli.Paragraph(fmt.Sprintf("  %-8s ", step.Command), step.Does))
		if step.Command == migrate.ActionFinish {
			b.WriteString(cli.Paragraph(stepIndent, "deletes "+cmp.Or(step.Deletes, "nothing")))
		}
		fmt.Fprintf(&b, "%sabout %v; undo: %s\n", stepIndent, step.Estimate, step.Undo)
	}
	fmt.Fprintf(&b, "\nEstimated for about %s and %s, at up to %d rows/s.\n", cli.Count(p.Edges, "edge"), cli.Count(p.Counts, "count"), p.MaxRate)
	fmt.Fprintf(&b, "Nothing was changed. To begin:\n  %s\n", executing)
	return b.String()
}

const stepIndent = "           "

// printWarnings prints the plan's warnings and failed checks in the format of `likectl doctor`.
func printWarnings(w io.Writer, p *migrate.Plan) {
	for _, f := range p.Findings {
		if f.State != doctor.OK {
			found := strings.Join(strings.Fields(f.Found), " ") // on one line, so that it can be searched for
			_, _ = fmt.Fprintf(w, "%-4s  %s: %s\n%s%s", f.State, f.Check, found, cli.Paragraph("      ", f.Means), cli.Paragraph("      -> ", f.Do))
		}
	}
}

// title names what a move changes.
func title(from, to migrate.Side) string {
	switch {
	case from.Tier != to.Tier:
		return fmt.Sprintf("tier %d -> %d", from.Tier, to.Tier)
	case from.Embedded != to.Embedded:
		return fmt.Sprintf("tier %d, %s -> %s", to.Tier, database(from), database(to))
	case from.Regions != to.Regions:
		return fmt.Sprintf("tier %d, regions %s -> %s", to.Tier, from.Regions, to.Regions)
	default:
		return fmt.Sprintf("tier %d, topic %s -> %s", to.Tier, from.Topic, to.Topic)
	}
}

func database(s migrate.Side) string {
	if s.Embedded {
		return "SQLite"
	}
	return "Postgres"
}

// heading names the present move, and where the migration leads if that is elsewhere.
func heading(r *migrate.Record) string {
	text := title(r.Side(migrate.Source), r.Side(migrate.Target))
	last := r.Route[len(r.Route)-1]
	switch {
	case !r.Active():
		return text
	case r.Returning:
		return text + fmt.Sprintf(" (rolling back to %v)", last)
	case r.Goal == migrate.RolledBack && r.Rung > 0:
		return text + fmt.Sprintf(" (rolling back to %v)", r.Route[0])
	case r.Goal == migrate.RolledBack:
		return text + " (rolling back)"
	case r.Rung+2 < len(r.Route):
		return text + fmt.Sprintf(" (on the way to %v)", last)
	default:
		return text
	}
}

func printStatus(w io.Writer, o migrateOptions, s *migrate.Status) error {
	r := &s.Record
	if o.Output == cli.JSON {
		return json.NewEncoder(w).Encode(struct {
			*migrate.Status
			Waiting string       `json:"waiting,omitempty"`
			Task    migrate.Task `json:"task,omitzero"`
		}{s, s.Waiting(), r.Task()})
	}
	if o.alone { // the only instance is this command
		s.Instances = nil
	}
	var b strings.Builder
	switch {
	case !r.Exists():
		b.WriteString(serves(s) + " It has never been migrated.\n")
	case r.Active():
		b.WriteString(underWay(s, o.serviceFlags))
	default:
		b.WriteString(migrationSummary(s, o))
	}
	migrating := r.Active() && len(s.Instances) > 0
	several := len(s.Instances) > 1 && o.Request.Action == migrate.ActionStatus
	if migrating || several || len(s.UnknownSpools) > 0 {
		b.WriteString("\n")
		_ = cli.PrintTable(&b, instanceRows(s)) // writing to memory cannot fail
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// underWay describes a migration that has not ended.
func underWay(s *migrate.Status, serviceFlags []string) string {
	var b strings.Builder
	r := &s.Record
	fmt.Fprintf(&b, "%s: %s", heading(r), s.Phase)
	if r.Copies() {
		fmt.Fprintf(&b, "; lag %s", cli.Count(r.Lag, "change"))
	}
	b.WriteString("\n")
	if !r.Arrived() {
		b.WriteString(taskLine(s) + "\n")
	}
	for _, why := range reasons(s) {
		b.WriteString(cli.Paragraph("  ", why))
	}
	b.WriteString(paragraph(verified(r)))
	if r.Verified != nil {
		for _, e := range r.Verified.Examples {
			fmt.Fprintf(&b, "  %s\n", e)
		}
	}
	advice, action := nextAction(r)
	b.WriteString(paragraph(serves(s) + advice))
	if action != "" {
		fmt.Fprintf(&b, "  %s --execute\n", cli.CommandLine("migrate "+action, serviceFlags))
	}
	b.WriteString(newRegions(s))
	return b.String()
}

// nextAction says what the operator can do during a migration, and returns the subcommand for which it waits, if any.
func nextAction(r *migrate.Record) (advice, action string) {
	const choice = " Next, use `rollback`, or go on with:"
	switch {
	case !r.Arrived() && r.Goal == migrate.Finished && !r.Returning:
		return " The migration goes on until it has finished; `cutover` makes it stop while it can be rolled back.", ""
	case !r.Arrived() || r.Returning:
		return "", ""
	case r.Verified != nil && r.Verified.Left() > 0:
		return choice, "verify --repair"
	case r.Step == migrate.Prepared:
		return choice, "cutover"
	default:
		return choice, "finish"
	}
}

func instanceRows(s *migrate.Status) [][]string {
	rows := append(make([][]string, 0, 1+len(s.Instances)), []string{"INSTANCE", "TIER", "SPOOLED", "STATE"})
	for _, m := range s.Listed() {
		state := "up to date"
		switch {
		case !m.Alive():
			state = "silent for " + m.Silent.Round(time.Second).String()
		case m.Problem != "" && strings.Contains(s.Waiting(), m.Problem) && s.Record.Active():
			state = "cannot follow; see above"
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

// paragraph wraps a text. It returns "" for an empty one.
func paragraph(text string) string {
	if text == "" {
		return ""
	}
	return cli.Paragraph("", text)
}
