package main

import (
	"context"
	"time"

	"likectl/benchmarks/harness/runner"
)

// steps names the part that shows what each step up buys.
const steps = "steps"

// The loads of that part, besides the likes on its disk.
const (
	viralLikes     runner.Traffic = "viral item"
	unlimitedLikes runner.Traffic = "likes without a disk limit"
	burst          runner.Traffic = "burst"
)

// stepDisk is so slow that two cores can saturate four of them.
var stepDisk = slowedCommonDisk

// stepsUp runs the same five loads on the SQL service and on each tier, with the same store and the same disks.
func (l *lab) stepsUp() part {
	p := part{name: steps, about: `The old store, with a model disk for each server. A rate of likes includes the time until they are counted.
With feeds and in the burst, latencies are those of feeds, unless a column names likes.`}
	whole := l.dataset(old)

	l.diskYardstick(steps, whole).addSteps(&p)
	for _, s := range []*diskSystem{
		l.diskSite(steps, 1, 1, whole),
		l.diskSite(steps, 2, 1, whole),
		l.diskSite(steps, 3, 1, whole),
		l.diskSite(steps, 3, 4, whole),
		l.diskSite(steps, 4, 1, l.dataset(imported)),
	} {
		for _, program := range l.programs() {
			s.running(program).addSteps(&p)
		}
	}
	return p
}

func (d *diskSystem) addSteps(p *part) {
	d.addFeeds(p, stepDisk, d.visitRate)
	d.add(p, burst, d.burst)
	d.addLikes(p, stepDisk)
	d.add(p, viralLikes, d.viralLikes)
	d.add(p, unlimitedLikes, d.unlimitedLikes)
}

// unlimitedLikes measures the rate that the processors allow. The first fill is its warm-up.
func (d *diskSystem) unlimitedLikes(ctx context.Context, _ time.Duration) (runner.Sample, error) {
	if _, err := d.fillBuffers(ctx); err != nil {
		return runner.Sample{}, err
	}
	return d.fillBuffers(ctx)
}
