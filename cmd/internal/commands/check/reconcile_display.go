package check

import (
	"fmt"
	"io"
	"sync/atomic"

	"likectl/pkg/base/progress"
	"likectl/pkg/jobs/reconcile"
)

// reconcileDisplay shows a scan's notices, and a progress bar for each of its steps.
type reconcileDisplay struct {
	out    io.Writer
	status atomic.Pointer[reconcile.Status]
	bar    *progress.Reporter
}

func (d *reconcileDisplay) show(s reconcile.Status) {
	if d.bar != nil && d.status.Load().Unit != s.Unit {
		d.stop()
	}
	d.status.Store(&s)
	if d.bar == nil {
		d.bar = progress.Start(d.out, s.Unit, d.sample)
	}
}

func (d *reconcileDisplay) sample() progress.Sample {
	s := d.status.Load()
	return progress.Sample{Done: s.Done, Total: s.Total}
}

// notify leaves the bar running, since its estimate rests on its start time.
func (d *reconcileDisplay) notify(text string) { _, _ = fmt.Fprintln(d.out, text) }

func (d *reconcileDisplay) stop() {
	if d.bar != nil {
		d.bar.Stop()
		d.bar = nil
	}
}
