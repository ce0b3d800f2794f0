package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"likectl/pkg/base/retry"
)

// Results of a job's step that are not failures.
var (
	// ErrSkipped means that the step tried nothing, so a failing job has not recovered.
	ErrSkipped = errors.New("the step was skipped")
	// ErrDone means that the step succeeded and was the last one.
	ErrDone = errors.New("the job is done")
)

// Job is periodic background work. It logs its first failure and its recovery, so an outage of any length takes two
// lines. It is not safe for concurrent use.
type Job struct {
	// Name is the attribute "job" of both lines.
	Name string
	// Warning is the message for a failure. It says what the failure means for the service.
	Warning string
	// Log may be nil, to log nothing.
	Log *slog.Logger
	// Every is the pause between two steps.
	Every time.Duration
	// AtOnce runs the first step before the first pause.
	AtOnce bool

	failures int // since the last success
}

// Run repeats step until the context ends or step returns [ErrDone].
func (j *Job) Run(ctx context.Context, step func(context.Context) error) {
	pause := j.Every
	if j.AtOnce {
		pause = 0
	}
	for retry.Sleep(ctx, pause) == nil {
		err := step(ctx)
		j.Report(ctx, err)
		if errors.Is(err, ErrDone) {
			return
		}
		pause = j.Every
	}
}

// Report logs a step's result if it is the first failure or the recovery. A job that needs a schedule of its own calls
// it instead of Run. Once ctx has ended it logs nothing, because a shutdown is not a failure.
func (j *Job) Report(ctx context.Context, err error) {
	if j.Log == nil || ctx.Err() != nil {
		return
	}
	switch {
	case errors.Is(err, ErrSkipped):
	case err == nil, errors.Is(err, ErrDone):
		if j.failures > 0 {
			j.Log.Info("a background job has recovered", "job", j.Name, "failures", j.failures)
		}
		j.failures = 0
	default:
		if j.failures == 0 {
			j.Log.Warn(j.Warning, "job", j.Name, "error", err)
		}
		j.failures++
	}
}
