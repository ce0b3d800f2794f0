package migrate

import (
	"fmt"
	"slices"
)

// Values of [Progress.Work].
const (
	workCopyingEdges    = "copying edges"
	workComparingEdges  = "comparing edges"
	workComparingCounts = "comparing counts with their edges"
)

// Task is a step of a move as the operator sees it. Each pass over the data is a task, because each has its own speed.
type Task struct {
	// Number counts from 1 to Of. Both are 0 for work outside the move's usual order, such as a rollback.
	Number int    `json:"number,omitempty"`
	Of     int    `json:"of,omitempty"`
	Name   string `json:"name"`
}

// Task returns the work under way, or the zero Task if the migration waits for the operator or has ended.
func (r *Record) Task() Task {
	if r.Arrived() {
		return Task{}
	}
	if r.Goal == RolledBack {
		return Task{Name: "returning to the old " + r.subject() + " (" + r.Phase() + ")"}
	}
	preparing := r.preparingTasks()
	verifying := r.verifyingTasks()
	all := r.Tasks()
	all[len(all)-2] += " (" + r.Phase() + ")"
	pass := max(r.Progress.Pass, 1)
	verifies := r.Asked != nil || (r.Step == Prepared && !r.Verified.recent())
	number := len(all)
	switch {
	case r.Step == Starting || r.Step == Copying:
		number = min(pass, len(preparing))
	case verifies && len(verifying) > 0:
		number = len(preparing) + min(pass, len(verifying))
	case verifies && r.Asked != nil:
		return Task{Name: workComparingCounts}
	case r.Step == Prepared || r.Mixed():
		number = len(all) - 1
	}
	return Task{Number: number, Of: len(all), Name: all[number-1]}
}

// Tasks names the numbered tasks of the present move.
func (r *Record) Tasks() []string {
	verified := *r
	if r.Asked == nil { // a cutover verifies while the source serves
		verified.Step = Prepared
	}
	return slices.Concat(r.preparingTasks(), verified.verifyingTasks(), []string{"switching", "closing the old " + r.subject()})
}

// subject names what the move replaces.
func (r *Record) subject() string {
	switch {
	case r.Repartitions():
		return "topic"
	case r.Exclusive():
		return "store"
	case r.ChangesRegions():
		return "set of regions"
	default:
		return "tier"
	}
}

// preparingTasks names the passes of [Move.Copy].
func (r *Record) preparingTasks() []string {
	source := r.Side(Source)
	target := r.Side(Target)
	switch {
	case r.ChangesRegions():
		joining := target.RegionsBeyond(source)
		names := make([]string, 0, len(joining)+1)
		for _, region := range joining {
			names = append(names, "filling "+region)
		}
		return append(names, "connecting the regions")
	case r.Exclusive():
		return []string{"copying rows to " + target.edgeStore()}
	case r.Copies():
		return []string{fmt.Sprintf("copying edges to tier %d", target.Tier)}
	default:
		return []string{"preparing the new " + r.subject()}
	}
}

// verifyingTasks names the passes of [Move.Verify] at a cutover.
func (r *Record) verifyingTasks() []string {
	source := r.Side(Source)
	target := r.Side(Target)
	switch {
	case r.ChangesRegions():
		pairs := len(target.RegionsBeyond(source)) + len(source.RegionsBeyond(target))*max(1, len(target.RegionNames()))
		return slices.Repeat([]string{"comparing two regions"}, pairs)
	case r.Repartitions():
		return nil
	case r.Exclusive():
		return []string{"comparing rows"}
	case r.Copies():
		serving := r.Side(r.Serving()).Tier
		standby := r.Side(r.Serving().Other()).Tier
		names := []string{
			fmt.Sprintf("comparing tier %d's edges with tier %d", serving, standby),
			fmt.Sprintf("comparing tier %d's edges with tier %d", standby, serving),
		}
		return slices.Concat(names, recountingTasks(source), recountingTasks(target))
	default:
		return recountingTasks(r.Side(r.Serving()))
	}
}

// recountingTasks names the passes of [VerifyCounts].
func recountingTasks(s Side) []string {
	names := []string{fmt.Sprintf("recounting tier %d", s.Tier)}
	if s.Needs().Registers {
		names = append(names, "looking for edges without a count")
	}
	return names
}
