package conformancetest

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likesqlite"
)

func TestANewStoreTakesEverySpellingForOneUser(t *testing.T) {
	starter, _ := serve(t, t.TempDir())
	embedded := open(t, likesqlite.Folder(t.TempDir()), inprocess.Options{})
	const uuid = "0190a5f2-7c3b-7d4e-8f60-123456789abc"
	item := likectl.Item{Type: "post", ID: "hello"}

	for _, c := range []*likectl.Client{starter, embedded.Client} {
		for _, user := range []string{uuid, strings.ToUpper(uuid), "zo\u00eb", "zoe\u0308"} {
			require.NoError(t, errOf(c.Like(t.Context(), user, item)))
		}
		likers, err := users(c.AllLikers(t.Context(), item, likectl.ListOptions{}))
		require.NoError(t, err)
		require.ElementsMatch(t, []string{uuid, "zo\u00eb"}, likers)
	}
}

func TestOnlyOptionsOpenTheListOfSaves(t *testing.T) {
	ctx, item, saves := t.Context(), likectl.Item{Type: "post", ID: "hello"}, likectl.ListOptions{Counter: "saves"}

	closed := open(t, likesqlite.Folder(t.TempDir()), inprocess.Options{Top: true})
	require.ErrorIs(t, errOf(users(closed.Likers(ctx, "bob", item, saves))), likectl.ErrHidden)

	o := inprocess.Options{Top: true, PublicLikers: []string{"saves"}, PublicOwners: true, TrustedProxies: []netip.Prefix{}}
	opened := open(t, likesqlite.Folder(t.TempDir()), o)
	require.NoError(t, errOf(users(opened.Likers(ctx, "bob", item, saves))))
	for _, key := range []string{`"everyone":["saves"]`, `"private_owners":false`, `"trusted_proxies":[]`} {
		require.Contains(t, opened.ServerConfig(), key)
	}
}
