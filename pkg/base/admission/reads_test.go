package admission_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/admission"
	"likectl/testcontainers/support/bubbletest"
)

func TestOnlyManySlowReadsPileUp(t *testing.T) {
	for name, c := range map[string]struct {
		readers int
		each    time.Duration
		// elsewhere means that the reads wait for an authorizer.
		elsewhere, want bool
	}{
		"many quick ones":   {200, 5 * time.Millisecond, false, false},
		"few slow ones":     {4, 200 * time.Millisecond, false, false},
		"many slow ones":    {20, 200 * time.Millisecond, false, true},
		"a slow authorizer": {20, 200 * time.Millisecond, true, false},
	} {
		bubbletest.Run(t, func(t *testing.T) {
			var reads admission.Reads
			for range time.Second / (c.each / time.Duration(c.readers)) {
				began := reads.Begin(time.Now())
				time.AfterFunc(c.each, func() { reads.End(began) })
				if c.elsewhere {
					time.AfterFunc(c.each, admission.Elsewhere(reads.With(t.Context())))
				}
				time.Sleep(c.each / time.Duration(c.readers))
			}
			require.Equal(t, c.want, reads.PileUp(), name)

			time.Sleep(admission.GiveWayFor)
			require.False(t, reads.PileUp(), name)
		})
	}
}
