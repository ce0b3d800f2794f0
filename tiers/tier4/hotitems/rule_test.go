package hotitems

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var standard = Rule{Threshold: 1000, Window: 10 * time.Second, FoldBelow: 100, FoldAfter: time.Hour}

// promotedAt returns the second at which a rule promotes an item whose rate follows a curve, -1 if
// it does not within three minutes. The detector holds a quarter of the stripes, so it sees noise.
func promotedAt(r Rule, seed uint64, rate func(second float64) float64) float64 {
	random, step := rand.New(rand.NewPCG(seed, 1)), r.Window.Seconds()/steps
	var h rateSamples
	for at := step; at < 180; at += step {
		seen := rate(at) * step / 4
		h.push(max(0, seen+random.NormFloat64()*math.Sqrt(seen)) * 4 / step)
		if r.cause(&h) != "" {
			return at
		}
	}
	return -1
}

// TestThePredictor compares it with the plain rule on generated items: S-curves whose peak is 200 to
// 5,000 writes a second and whose early doubling takes 1 to 20 seconds.
func TestThePredictor(t *testing.T) {
	predicting := standard
	predicting.Predict = true
	random := rand.New(rand.NewPCG(1, 2))
	var leads []float64
	var cold, wrong int
	for seed := range uint64(2000) {
		peak, doubling := 200*math.Pow(25, random.Float64()), math.Pow(20, random.Float64())
		curve := func(s float64) float64 { return peak / (1 + math.Exp2((90-s)/doubling)) }
		switch plain, early := promotedAt(standard, seed, curve), promotedAt(predicting, seed, curve); {
		case plain >= 0:
			leads = append(leads, plain-early)
		case early >= 0:
			cold, wrong = cold+1, wrong+1
		default:
			cold++
		}
	}
	slices.Sort(leads)
	t.Logf("%d hot items: median lead %.1f s; %d of %d others promoted", len(leads), leads[len(leads)/2], wrong, cold)
	require.GreaterOrEqual(t, leads[0], 0.0)
	require.Greater(t, leads[len(leads)/2], 3.0)
	require.Less(t, wrong, cold/5)

	require.Negative(t, promotedAt(predicting, 1, func(float64) float64 { return 800 }), "a jump to a plateau below the threshold")
}
