package multidb_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/multidb"
)

func TestOneKey(t *testing.T) {
	var k multidb.OneKey
	require.NoError(t, k.Accept(store.UserHash{1}))
	require.NoError(t, k.Accept(store.UserHash{1}))
	require.ErrorIs(t, k.Accept(store.UserHash{2}), likes.ErrInvalid)
}
