package service

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sqlstore"
	"likectl/tiers"
)

// watchedStore notes whether fmt was asked to print it.
type watchedStore struct {
	sqlstore.Joined
	printed bool
}

func (s *watchedStore) String() string {
	s.printed = true
	return ""
}

// Printing an embedded store would read its fields while a write changes them.
func TestAnEmbeddedStoreIsNamedByItsFolderAlone(t *testing.T) {
	cfg := configOn(t, tiers.SQLite, 1)
	opened, err := Assemble(t.Context(), cfg, Options{Serve: true})
	require.NoError(t, err)
	defer func() { require.NoError(t, opened.Close(t.Context())) }()
	watched := &watchedStore{}
	named := &Assembly{local: opened.local}
	named.Stores.Engine = tiers.SQLite
	named.Stores.All = watched

	require.Equal(t, sqliteIn+cfg.Data+", store "+opened.Identity(), named.StoreName())
	require.False(t, watched.printed)
}
