package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/pkg/likes"
)

// Action is what an operator asks for. Each is a subcommand of `likectl migrate`.
type Action string

// The actions.
const (
	ActionStatus   Action = "status"
	ActionPlan     Action = "plan"
	ActionStart    Action = "start"
	ActionRun      Action = "run"
	ActionPause    Action = "pause"
	ActionResume   Action = "resume"
	ActionVerify   Action = "verify"
	ActionCutover  Action = "cutover"
	ActionRollback Action = "rollback"
	ActionFinish   Action = "finish"
	ActionEvict    Action = "evict"
)

// DefaultMaxRate is how many rows a second are copied or compared unless a request says otherwise.
const DefaultMaxRate = 50_000

// Request is an action with its options.
type Request struct {
	Action Action `json:"action"`
	// To is the tier to migrate to. Target is the absolute path of that tier's configuration file.
	To     int    `json:"to,omitempty"`
	Target string `json:"target,omitempty"`
	// Execute is false for a dry run, which only checks the request.
	Execute  bool   `json:"execute,omitempty"`
	Repair   bool   `json:"repair,omitempty"`
	MaxRate  int    `json:"max_rate,omitempty"`
	Instance string `json:"instance,omitempty"`
}

// Status is the response to a [Request].
type Status struct {
	// Tier is the tier that currently serves requests.
	Tier      int      `json:"tier"`
	Phase     string   `json:"phase"`
	Record    Record   `json:"migration,omitzero"`
	Instances []Member `json:"instances"`
	// File is the absolute path of the configuration that the responding process serves with, if it has one.
	File string `json:"file,omitempty"`
	// UnknownSpools is the result of [UnknownSpools]. Only those that are also in Instances can hold up a migration.
	UnknownSpools []Member `json:"unknown_spools,omitempty"`
	// Plan is set if the request would start a migration.
	Plan *Plan `json:"plan,omitempty"`
	// URLs maps each region that runs inside the responding server to the address of its API.
	URLs map[string]string `json:"urls,omitempty"`
}

// Listed returns the instances, followed by those that are remembered only for their unknown spools.
func (s *Status) Listed() []Member {
	all := slices.Clone(s.Instances)
	for _, m := range s.UnknownSpools {
		if m.forgotten() {
			all = append(all, m)
		}
	}
	return all
}

// Arrived reports whether the migration has reached its goal and every live instance has confirmed the current step.
func (s *Status) Arrived() bool {
	behind := func(m Member) bool { return m.Alive() && m.Confirmed != s.Record.Sequence }
	return s.Record.Arrived() && !slices.ContainsFunc(s.Instances, behind)
}

// Waiting returns the reason why the migration is slowed or stalled, or "" if there is none.
func (s *Status) Waiting() string {
	down := slices.IndexFunc(s.Instances, func(m Member) bool { return m.Alive() && m.Down != "" })
	switch r := &s.Record; {
	case !r.Active():
		return ""
	case r.Paused:
		return "paused; continue with `likectl migrate resume --execute`"
	case !slices.ContainsFunc(s.Instances, Member.Alive):
		return "no instance is running; start one"
	case !s.Arrived() && r.blocker(s.Instances) != "":
		return r.blocker(s.Instances)
	case down >= 0:
		return strings.TrimSuffix(fmt.Sprintf("instance %s cannot reach %s; %s", s.Instances[down].Name, s.Instances[down].Down, r.Progress.Waiting), "; ")
	default:
		return r.Progress.Waiting
	}
}

// Control carries out requests by changing the migration record. The instances do the work.
type Control struct {
	Registry Registry
	// Current is the tier that serves requests if the service has never been migrated.
	Current Side
	// File becomes [Status.File].
	File string
	// Home names the home region, if that is not the region of the Registry.
	Home string
	// Plan finds the route from the serving tier to the requested tier, and checks the backends along that route. It changes
	// nothing.
	Plan func(ctx context.Context, from Side, q Request) (*Plan, error)
}

var errDryRun = errors.New("dry run")

func refuse(format string, args ...any) error {
	return likes.Errorf(likes.ErrInvalid, format+"; nothing was changed", args...)
}

// Do carries out a request and returns the status after it. A failed plan is reported in the status, not as an error.
func (c Control) Do(ctx context.Context, q Request) (Status, error) {
	s, err := c.status(ctx)
	if err != nil {
		return s, err
	}

	r := &s.Record
	begins := q.Action == ActionPlan || q.Action == ActionStart || q.Action == ActionRun
	switch {
	case q.MaxRate < 0:
		return s, refuse("--max-rate is %d, want 1 or more", q.MaxRate)
	case q.Action == ActionStatus:
		return s, nil
	case q.Action == ActionEvict:
		err = c.evict(ctx, &s, q)
	case begins && !r.Active():
		return c.begin(ctx, s, q)
	case c.Home != "" && r.Active() && r.Repartitions():
		return s, refuse("the home region leads this migration; use --region %s, or --admin with an instance there", c.Home)
	default:
		err = update(ctx, c.Registry, func(r *Record) error {
			if err := r.applyRequest(q); err != nil || q.Execute {
				return err
			}
			return errDryRun
		})
	}
	if err != nil && !errors.Is(err, errDryRun) {
		return s, err
	}

	return c.status(ctx)
}

func (c Control) status(ctx context.Context) (s Status, err error) {
	if s.Record, err = Load(ctx, c.Registry); err != nil {
		return s, err
	}
	s.Tier, s.Phase = c.serving(&s.Record).Tier, s.Record.Phase()
	s.File = c.File
	all, err := everyMember(ctx, c.Registry)
	s.UnknownSpools = unknownSpools(all)
	s.Instances = slices.DeleteFunc(all, Member.forgotten)
	return s, err
}

func (c Control) serving(r *Record) Side {
	if !r.Exists() {
		return c.Current
	}
	return r.Running(r.Side(r.Serving()), c.Current.Tier)
}

// begin plans a migration and, if asked to, starts it.
func (c Control) begin(ctx context.Context, s Status, q Request) (Status, error) {
	from := c.serving(&s.Record)
	servesOtherTier := func(m Member) bool { return m.Alive() && m.Confirmed == s.Record.Sequence && m.Tier != from.Tier }
	if i := slices.IndexFunc(s.Instances, servesOtherTier); i >= 0 {
		return s, refuse("instance %s serves tier %d, not %d; give the running service's configuration with -c and the new one with --target",
			s.Instances[i].Name, s.Instances[i].Tier, from.Tier)
	}
	if i := slices.IndexFunc(s.Instances, func(m Member) bool { return m.Alive() && m.InProcess }); i >= 0 {
		return s, refuse("instance %s runs inside another program, and cannot follow a migration; switch that program to likectl.New, "+
			"or if it has just ended wait %v", s.Instances[i].Name, silentAfter)
	}

	plan, err := c.Plan(ctx, from, q)
	if err != nil {
		return s, err
	}
	plan.requireBackends()
	s.Plan = plan
	if !plan.Feasible() || len(plan.Route) < 2 || !q.Execute || q.Action == ActionPlan {
		return s, nil
	}

	err = update(ctx, c.Registry, func(r *Record) error {
		if r.Sequence != s.Record.Sequence {
			return refuse("another migration has begun meanwhile")
		}
		r.Route = slices.Clone(plan.Route)
		r.Returning, r.Paused = false, false
		r.Rules = plan.Rules
		r.MaxRate = plan.MaxRate
		r.Started = time.Now().UTC()
		r.Goal = Prepared
		if q.Action == ActionRun {
			r.Goal = Finished
		}
		r.begin(0)
		return nil
	})
	if err != nil {
		return s, err
	}

	s, err = c.status(ctx)
	s.Plan = plan
	return s, err
}

// applyRequest applies a request to an existing migration. Repeating a request is harmless.
func (r *Record) applyRequest(q Request) error {
	undoing := r.Goal == RolledBack || r.Returning
	advances := q.Action == ActionFinish || q.Action == ActionCutover
	sameDirection := (undoing && q.Action == ActionRollback) || (!undoing && advances)
	switch {
	case !r.Active() && r.Exists() && sameDirection:
		return errDryRun // already done, so there is nothing to save
	case r.Step == Finished && q.Action == ActionRollback:
		return refuse("the migration has finished; to go back, run `likectl migrate run --to %d --execute`", r.Route[0].Tier)
	case !r.Active():
		return refuse("no migration is under way; begin one with `likectl migrate start --to N --execute`")
	}

	last := r.Route[len(r.Route)-1]
	otherTarget := (q.To != 0 && q.To != last.Tier) || (q.Target != "" && q.Target != last.File)
	if q.Action == ActionPlan || (!undoing && otherTarget) {
		return refuse("a migration from %v to %v is under way (%s); see `likectl migrate status`, and finish it or roll it back first", r.Route[0], last, r.Phase())
	}

	if q.MaxRate > 0 && q.MaxRate != r.MaxRate {
		r.MaxRate = q.MaxRate
		r.Progress.Waiting, r.Progress.Rate, r.Progress.Left = "", 0, 0
		r.Orders++
	}
	r.Paused = q.Action == ActionPause
	if r.Paused || q.Action == ActionResume {
		return nil
	}

	if undoing && q.Action != ActionRollback && (q.Action != ActionVerify || r.Goal == RolledBack) {
		return refuse("the migration is being rolled back; wait for that with `likectl migrate rollback --execute`")
	}
	goal, err := r.goalOf(q)
	if goal != r.Goal {
		r.Goal = goal
		r.Orders++
	}
	return err
}

// goalOf returns the migration's goal after request q. The goal is never a step that the migration has already passed.
//
// An interrupted `run` command leaves the goal at Finished. A later `start` or `cutover` command moves the goal to an
// earlier step, so that a rollback stays possible.
func (r *Record) goalOf(q Request) (Goal, error) {
	switch q.Action {
	case ActionStart:
		if r.Rung == 0 && (r.Step == Starting || r.Step == Copying || r.Step == Prepared) {
			return Prepared, nil
		}
		return r.Goal, nil
	case ActionVerify:
		if r.Step != Prepared && r.Step != Switched {
			return r.Goal, refuse("the migration is %s; verify runs when it is prepared or switched", r.Phase())
		}
		r.Asked = &Verification{Repair: q.Repair}
		r.Orders++
		return r.Goal, nil
	case ActionCutover:
		if r.Step != Closing || !r.isLastMove() {
			return Switched, nil
		}
		return r.Goal, nil
	case ActionFinish:
		if r.Goal == Prepared {
			return r.Goal, refuse("%v still serves; run `likectl migrate cutover --execute` first", r.Side(Source))
		}
		return Finished, nil
	case ActionRun:
		return Finished, nil
	case ActionRollback:
		switch {
		case r.Returning:
			return Finished, nil
		case r.Step == Closing:
			return r.Goal, refuse("%v is being closed; let this move finish, then migrate back", r.Side(Source))
		}
		r.Asked = nil
		// In these steps no instance serves the target yet. Abort at once, without waiting for an instance that may be
		// unable to open the target.
		if r.Step == Starting || r.Step == Copying || r.Step == Prepared {
			r.enter(Aborting)
		}
		return RolledBack, nil
	default:
		return r.Goal, refuse("unknown action %q", q.Action)
	}
}

// evict removes a dead instance from the registry.
func (c Control) evict(ctx context.Context, s *Status, q Request) error {
	listed := s.Listed()
	i := slices.IndexFunc(listed, func(m Member) bool { return m.Name == q.Instance })
	switch {
	case i < 0:
		return refuse("there is no instance %q; `likectl migrate status` lists them", q.Instance)
	case listed[i].Alive():
		return refuse("instance %s reported %v ago; stop it, or wait until it has been silent for %v", q.Instance, listed[i].Silent.Round(time.Second), silentAfter)
	case !q.Execute:
		return nil
	default:
		return c.Registry.RemovePeer(ctx, q.Instance)
	}
}
