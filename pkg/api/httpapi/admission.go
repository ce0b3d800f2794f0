package httpapi

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/pkg/base/admission"
	"likectl/pkg/likes"
)

var errReadsFirst = likes.Errorf(likes.ErrOverloaded, "a burst of writes is slowing the reads")

// burstMemory is how long writes give way to slow reads after they have held most places. It is limited, so that an overload
// of reads alone does not shut the writes out.
const burstMemory = 10 * time.Second

// effect says whether a route changes anything. The method does not, since reads of many items use POST.
type effect int

const (
	readOnly effect = iota
	mutating
)

// gates limit the requests in flight. Writes pass a narrower gate first, so that a burst of them leaves places for reads.
type gates struct {
	all, writes *admission.Gate
	places      int64
	// logged means that writes go to a log. Refusing them would not free the database's disk for the reads.
	logged bool

	// reading and writing count the admitted requests.
	reading, writing atomic.Int64
	// lastBurst is when writes last held most places. It may be nil.
	lastBurst atomic.Pointer[time.Time]
}

func newGates(limits Limits, ack likes.Ack) (*gates, error) {
	all, err := admission.New(limits.MaxInFlight, limits.MaxWait)
	if err != nil {
		return nil, err
	}
	writes, err := admission.New(max(1, limits.MaxInFlight*3/4), limits.MaxWait)
	if err != nil {
		return nil, err
	}
	return &gates{all: all, writes: writes, places: int64(limits.MaxInFlight), logged: ack == likes.AckLogged}, nil
}

// enter waits until a request is admitted.
func (g *gates) enter(ctx context.Context, rt *route) error {
	if rt.effect == mutating {
		return g.enterWrite(ctx)
	}
	if err := g.all.Enter(ctx); err != nil {
		return err
	}
	g.reading.Add(1)
	return nil
}

// enterWrite admits a write through both gates, unless it must give way to reads. It waits at most as long for both as a
// read does for one.
func (g *gates) enterWrite(ctx context.Context) error {
	arrived := time.Now()
	if err := g.writes.EnterSince(ctx, arrived); err != nil {
		return err
	}
	if !g.logged && g.burstSlowsReads() {
		g.writes.Leave()
		return errReadsFirst
	}
	if err := g.all.EnterSince(ctx, arrived); err != nil {
		g.writes.Leave()
		return err
	}

	if g.writing.Add(1) > g.places/2 {
		g.lastBurst.Store(new(time.Now()))
	}
	return nil
}

// burstSlowsReads reports whether reads pile up in a burst of writes. Reserved places do not protect them then: even a few
// writes keep all lanes busy, and so compete with the reads for the disk.
func (g *gates) burstSlowsReads() bool {
	const fewReads = 16
	burst := g.lastBurst.Load()
	return burst != nil && time.Since(*burst) < burstMemory && g.reading.Load() > max(g.places/8, fewReads)
}

func (g *gates) leave(rt *route) {
	g.all.Leave()
	if rt.effect == mutating {
		g.writing.Add(-1)
		g.writes.Leave()
	} else {
		g.reading.Add(-1)
	}
}

func (g *gates) waiting() int { return g.all.Waiting() + g.writes.Waiting() }
