package clock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/clock"
	"likectl/testcontainers/support/bubbletest"
)

type notes map[string]string

func (n notes) Note(_ context.Context, name string) (string, error) { return n[name], nil }

func (n notes) SetNote(_ context.Context, name, text string) error {
	n[name] = text
	return nil
}

func TestSteadyTimeOutlastsRestarts(t *testing.T) {
	type reading struct{ hour, believed int }
	for name, readings := range map[string][]reading{
		"no jump":                    {{1, 1}, {3, 3}},
		"a wrong start":              {{9000, 0}, {9001, 0}, {1, 1}},
		"a start in the past":        {{-9000, -9000}, {1, -9000}, {73, -9000}, {74, 1}},
		"corrected on the next day":  {{9000, 0}, {24, 0}, {96, 0}, {97, 24}},
		"stopped every night":        {{24, 0}, {48, 0}, {72, 0}, {96, 0}, {120, 24}, {144, 48}},
		"started once a week":        {{168, 0}, {336, 336}, {504, 504}, {9000, 504}},
		"the same wrong start twice": {{60, 0}, {1, 1}, {61, 1}, {2, 2}},
		"wrong after a long stop":    {{500, 0}, {9000, 0}, {9001, 500}},
	} {
		stored := notes{}
		at := func(hour int) time.Time { return time.Date(2030, 1, 1, hour, 0, 0, 0, time.UTC) }
		for _, r := range append([]reading{{0, 0}}, readings...) {
			got, err := new(clock.Steady).At(t.Context(), stored, "test", at(r.hour))
			require.NoError(t, err)
			require.Equal(t, at(r.believed), got.UTC(), "%s, at hour %d", name, r.hour)
		}
	}
}

func TestTimestampsReturnFromAWrongYear(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		c := clock.New(1)
		c.KeepIn(notes{})
		for _, year := range []int{2030, 2031, 2030} {
			date := time.Date(year, 6, 1, 0, 0, 0, 0, time.UTC)
			require.NoError(t, c.Measure(t.Context(), func(context.Context) (time.Time, error) { return date, nil }))
			require.Equal(t, year, c.Now().Time().Year())
			steady, err := c.SteadyTime(t.Context())
			require.NoError(t, err)
			require.Equal(t, 2030, steady.Year())
		}
	})
}
