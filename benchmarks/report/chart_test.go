package report

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChartPlacesPointsOnItsAxes(t *testing.T) {
	points := []point{{x: 0, y: 1}, {x: 1000, y: 0}, {x: 2000, y: 10}, {x: 4000, y: 100}}
	d := chart{logY: true, unit: "ms", limits: []float64{10}, held: 1000, lines: []line{{points: points}}}.draw()
	require.Equal(t, "0.0,100.0 50.0,50.0 100.0,0.0", d.Curves[0].Points, "corner, centre, corner; 0 has no logarithm")
	require.Equal(t, mark{100, "4K"}, d.XTicks[len(d.XTicks)-1])
	require.Equal(t, "1.5 s", chart{unit: "ms"}.yLabel(1500))
	require.Equal(t, []mark{{50, "limit 10 ms"}}, d.Limits)
	require.Equal(t, &mark{25, "holds 1,000/s"}, d.Held)
}

func TestChartWithoutARangeOfValues(t *testing.T) {
	for _, points := range [][]point{nil, {{}}, {{x: 10, y: 10}}} {
		for _, log := range []bool{false, true} {
			d := chart{logX: log, logY: log, lines: []line{{points: points, dots: true}}}.draw()
			require.NotRegexp(t, "NaN|Inf", fmt.Sprint(d))
		}
	}
}

func TestCurvesCanBeToldApart(t *testing.T) {
	styles := map[[2]int]bool{}
	for _, c := range (chart{lines: make([]line, 12)}).draw().Curves {
		styles[[2]int{c.Color, c.Dash}] = true
	}
	require.Len(t, styles, 12)
}
