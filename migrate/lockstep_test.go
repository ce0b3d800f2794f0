package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestARegionCopiesTheStepsOfHome(t *testing.T) {
	for _, c := range []struct {
		steps   []Step
		end     Step
		retired string
	}{
		{[]Step{Copying, Prepared, MixedOld, MixedNew, Switched, Closing}, Finished, "old"},
		{[]Step{Copying, Prepared, MixedOld, MixedNew, MixedOld, Prepared, Aborting}, RolledBack, "new"},
	} {
		home := Record{Started: time.Now(), Route: []Side{{Tier: 5, Region: "us", Topic: "old", Generation: 7}, {Tier: 5, Region: "us", Topic: "new"}}}
		home.begin(0)
		var own Record
		require.NoError(t, own.copyStep(&home, "eu", 0))
		require.Equal(t, []Side{{Tier: 5, Region: "eu", Topic: "old"}}, own.Open(), "it keeps its own cache keys")
		for _, step := range c.steps {
			late := home
			home.enter(step)
			require.NoError(t, own.copyStep(&home, "eu", 0))
			require.ErrorIs(t, own.copyStep(&late, "eu", 0), errUnchanged, "a driver that was replaced")
			require.Equal(t, step, own.Step)
			require.Equal(t, own.BothOpen(), len(own.Open()) == 2)
		}
		last := home
		home.enter(Finished)
		require.NoError(t, own.copyStep(&home, "eu", 0))
		require.ErrorIs(t, own.copyStep(&last, "eu", 1), errUnchanged, "a new home region does not reopen it")
		require.Equal(t, c.end, own.Step)
		require.Equal(t, []string{c.retired}, own.Retired)
		require.Positive(t, own.Open()[0].Generation, "the other topic has bypassed the cache")
	}
}
