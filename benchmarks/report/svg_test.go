package report

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChartPlacesPointsOnItsAxes(t *testing.T) {
	svg := chart{logY: true, lines: []line{{name: "<b>", points: []point{{0, 1}, {1000, 0}, {2000, 10}, {4000, 100}}}}}.svg()
	require.Contains(t, svg, `points="70.0,260.0 345.0,145.0 620.0,30.0"`, "corner, centre, corner; 0 has no logarithm")
	require.Contains(t, svg, ">4K<")
	require.Contains(t, svg, "&lt;b&gt;")
}

func TestChartWithoutARangeOfValues(t *testing.T) {
	for _, points := range [][]point{nil, {{0, 0}}, {{10, 10}}} {
		for _, log := range []bool{false, true} {
			require.NotRegexp(t, "NaN|Inf", chart{logX: log, logY: log, lines: []line{{points: points}}}.svg())
		}
	}
}
