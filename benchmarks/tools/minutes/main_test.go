package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/plotter"
)

func TestEachTierHasItsOwnMinutes(t *testing.T) {
	got, err := parse(`
tier 1: 0.87 buffer misses for a request; the P99 of feeds is 500µs
the reconciler has recounted 7 counters
tier 1: 0.77 buffer misses for a request; the P99 of feeds is 1.5s
tier 2: 0.81 buffer misses for a request; the P99 of feeds is 4ms`)
	require.NoError(t, err)
	require.Equal(t, map[string]plotter.XYs{"tier 1": {{X: 1, Y: 0.5}, {X: 2, Y: 1500}}, "tier 2": {{X: 1, Y: 4}}}, got)

	_, err = parse("ok")
	require.ErrorContains(t, err, "no minutes")
}
