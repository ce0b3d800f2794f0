package tier5_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// checkRetraction takes back, outside the home region, a like that the mirror may not have delivered yet.
func (f *federation) checkRetraction(t *testing.T) {
	const bot, fan, item = firstUser + 60, firstUser + 61, 7060
	home, other := f.regions[0], f.regions[1]
	home.apply(t, op(likes.Set, bot, item), op(likes.Set, fan, item))
	require.Contains(t, f.expect(t, 0, other, "retract", "--user", fmt.Sprint(bot)), "took back 1 reaction")
	counts(t, 1, likes.Likes, item, f.regions...)
	shown := f.expect(t, 0, other, "item", fmt.Sprint("post:", item), "--admin", other.server.AdminURL)
	require.Regexp(t, fmt.Sprintf(`USER\n\S+ +likes +%d\n\ncounts equal edges`, fan), shown)
}
