package fallback

import (
	"math/rand/v2"
	"time"
)

const (
	// slowBy is the delay from which a statement has waited for the database.
	slowBy = 15 * time.Millisecond
	// A pause begins at minPause. From busyPause on, which takes three slow statements, requests may be degraded.
	minPause, busyPause, maxPause = 10 * time.Millisecond, 40 * time.Millisecond, 500 * time.Millisecond
	// maxIdleRatio limits a pause to a multiple of its statement, for a store that is slow however little it is asked.
	maxIdleRatio = 10
)

// pace doubles the pause after a slow statement, and shortens it after a quick one. Instances need not know of each other:
// the more of them there are, the longer their pauses grow before the statements are quick again.
type pace struct {
	pause time.Duration
	// fastest is the shortest statement so far. It stands for the network's round trip.
	fastest time.Duration
}

func (p *pace) busy() bool { return p.pause >= busyPause }

// next returns the pause with jitter. Without that, the instances' statements arrive in bunches.
func (p *pace) next() time.Duration { return p.pause + rand.N(p.pause/2+1) } //nolint:gosec // jitter needs no secure numbers

func (p *pace) succeeded(took time.Duration) {
	if p.fastest == 0 || took < p.fastest {
		p.fastest = took
	}
}

func (p *pace) isSlow(took time.Duration) bool { return took > p.fastest+slowBy }

func (p *pace) slowDown(took time.Duration) {
	p.pause = min(max(2*p.pause, minPause), maxIdleRatio*took, maxPause)
}

func (p *pace) speedUp() {
	p.pause = p.pause * 2 / 3
	if p.pause < minPause/2 {
		p.pause = 0
	}
}

// rested counts a time without statements towards the pause.
func (p *pace) rested(idle time.Duration) { p.pause = max(p.pause-idle, 0) }
