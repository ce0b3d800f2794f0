package scale

import (
	"fmt"
	"strings"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/migrate"
	"likectl/migrate/planner"
)

// migrationSummary describes a migration that has ended.
func migrationSummary(s *migrate.Status, o migrateOptions) string {
	r := &s.Record
	finished := r.Step == migrate.Finished && !r.Returning
	var b strings.Builder
	b.WriteString(paragraph(ending(s)))
	b.WriteString(paragraph(serves(s)))
	if finished {
		b.WriteString(paragraph(verified(r)))
	}
	b.WriteString(newRegions(s))
	for _, text := range leftovers(r) {
		b.WriteString(paragraph(text))
	}
	// Someone who asks for the status with the new configuration knows where it is.
	switched := o.Request.Action == migrate.ActionStatus && planner.Matches(o.Config, r, r.Side(migrate.Target))
	if finished && !switched {
		b.WriteString(paragraph(nextStart(r.Side(migrate.Target), len(s.Instances) > 0)))
	}
	return b.String()
}

// nextStart says how to start the service after a migration.
func nextStart(side migrate.Side, running bool) string {
	advice := planner.RestartAdvice(side)
	if side.Embedded && side.File == "" {
		advice = "start likectl with the same file and variables as before, and without --tier"
	}
	if running {
		return "No restart is needed; " + advice + "."
	}
	return "To serve it, " + advice + "."
}

// ending says how the whole migration ended, and when.
func ending(s *migrate.Status) string {
	r := &s.Record
	first, last := r.Route[0], r.Route[len(r.Route)-1]
	if r.Returning {
		first, last = last, first
	}
	text := title(first, last) + ": " + s.Phase
	if r.Ended.After(r.Started) { // the first releases did not record the end
		text += fmt.Sprintf(" after %v", max(r.Ended.Sub(r.Started).Round(time.Second), time.Second))
	}
	return text + "."
}

func serves(s *migrate.Status) string {
	if len(s.Instances) == 0 {
		return fmt.Sprintf("The service is stopped, at tier %d.", s.Tier)
	}
	if r := &s.Record; r.Exists() && r.Repartitions() {
		return fmt.Sprintf("Tier %d serves with topic %s.", s.Tier, r.Side(r.Serving()).Topic)
	}
	return fmt.Sprintf("Tier %d serves.", s.Tier)
}

// verified gives the result of the present move's last verification, or "" if there was none.
func verified(r *migrate.Record) string {
	v := r.Verified
	if v == nil || (v.Checked == 0 && r.Repartitions()) { // a change of the topic skips it
		return ""
	}
	rows := cli.Count(v.Checked, "row")
	switch {
	case v.Edges > 0:
		rows = cli.Count(v.Edges, "edge") + " and their counts in both tiers"
	case r.ChangesRegions():
		rows += " over all pairs of regions"
	case r.Copies(): // the rows are of several kinds
	case v.Counts > 0:
		rows = cli.Count(v.Counts, "count") + " against the edges"
	}
	when := ""
	switch {
	case r.Active():
		when = " at " + v.Ended.UTC().Format(time.RFC3339)
	case r.Rung > 0:
		when = " in the last move"
	}
	repaired := ""
	if v.Differences > 0 {
		repaired = fmt.Sprintf(", %d repaired", v.Repaired)
	}
	return fmt.Sprintf("Verified %s%s: %s%s.", rows, when, cli.Count(v.Differences, "difference"), repaired)
}

// newRegions lists the regions that the migration has added, once they may get traffic.
func newRegions(s *migrate.Status) string {
	r := &s.Record
	joined := r.Side(migrate.Target).RegionsBeyond(r.Side(migrate.Source))
	if len(joined) == 0 || !r.Arrived() || r.Serving() != migrate.Target {
		return ""
	}
	var b strings.Builder
	b.WriteString("New regions, ready for traffic:\n")
	for _, name := range joined {
		fmt.Fprintf(&b, "  %s\n", strings.TrimSpace(name+"  "+s.URLs[name]))
	}
	return b.String()
}

// leftovers says what the moves of an ended migration have deleted, and what the operator has to delete.
func leftovers(r *migrate.Record) (texts []string) {
	for rung := range r.Rung + 1 {
		closed, kept := r.Route[rung], r.Route[rung+1]
		if r.Step == migrate.RolledBack {
			closed, kept = kept, closed
		}
		if deleted := closed.DeletedFor(kept); deleted != "" {
			texts = append(texts, "Deleted "+deleted+".")
		}
		if advice := cleanUp(closed, kept); advice != "" {
			texts = append(texts, advice)
		}
	}
	return texts
}

// cleanUp tells the operator about data that erasures no longer reach after a move.
func cleanUp(closed, kept migrate.Side) string {
	removed := closed.RegionsBeyond(kept)
	switch {
	case closed.Embedded && kept.Embedded:
		return ""
	case closed.Embedded:
		return "SQLite keeps its data, which erasures no longer reach. Delete likes.db, likes.db-wal, likes.db-shm and kafka/ after the next restart."
	case kept.Embedded:
		return "Postgres keeps its data, which erasures no longer reach. Drop that database."
	case len(removed) > 0:
		return "Removed regions: " + strings.Join(removed, ", ") + ". Stop their MirrorMakers and delete their data, which erasures no longer reach."
	case closed.Needs().Registers && !kept.Needs().Registers:
		return "Before Cassandra 5.0, or without the permission ALTER, a snapshot may stay, which erasures do not reach, until you run `nodetool clearsnapshot`."
	default:
		return ""
	}
}
