package admission

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Reads pile up if more than fewReads have been running for longer than slowRead. Their number alone would say the
	// same of a busy store that is in memory.
	fewReads, slowRead = 8, 20 * time.Millisecond
	// GiveWayFor is how long writes give way after reads have piled up.
	GiveWayFor = time.Second
)

// Reads notices when reads pile up, so that writes can leave the disk to them. The zero value is ready to use.
type Reads struct {
	piledUp atomic.Pointer[time.Time]
	// elsewhere counts the running reads that wait for another service, and so need no disk.
	elsewhere atomic.Int32

	mu sync.Mutex
	// Time passes in periods of at least slowRead. Of the running reads, the recent ones began in the current period.
	period          Period
	periodBegan     time.Time
	running, recent int
}

// Period says when a read began.
type Period uint64

// Begin notes the start of a read. Pass its result to [Reads.End].
func (r *Reads) Begin(now time.Time) Period {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.periodBegan) >= slowRead {
		if r.running-r.recent-int(r.elsewhere.Load()) > fewReads {
			r.piledUp.Store(new(now))
		}
		r.period++
		r.periodBegan = now
		r.recent = 0
	}

	r.running++
	r.recent++
	return r.period
}

// End notes the end of a read.
func (r *Reads) End(began Period) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running--
	if began == r.period {
		r.recent--
	}
}

// PileUp reports whether reads have piled up within [GiveWayFor].
func (r *Reads) PileUp() bool {
	at := r.piledUp.Load()
	return at != nil && time.Since(*at) < GiveWayFor
}

type readsKey struct{}

// With returns the context of a running read, for [Elsewhere].
func (r *Reads) With(ctx context.Context) context.Context {
	return context.WithValue(ctx, readsKey{}, r)
}

// Elsewhere notes that a context's read waits for another service, until the result is called.
func Elsewhere(ctx context.Context) (back func()) {
	r, isRead := ctx.Value(readsKey{}).(*Reads)
	if !isRead {
		return func() {}
	}
	r.elsewhere.Add(1)
	return func() { r.elsewhere.Add(-1) }
}
