package clusters_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
)

func TestOneKey(t *testing.T) {
	var k clusters.OneKey
	require.NoError(t, k.Accept(store.UserHash{1}))
	require.NoError(t, k.Accept(store.UserHash{1}))
	require.ErrorIs(t, k.Accept(store.UserHash{2}), likes.ErrInvalid)
}
