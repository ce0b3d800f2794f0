package sqlstore

import (
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
)

var (
	_ Shared   = (*postgres.Store)(nil)
	_ Database = (*sqlite.Store)(nil)
	_ Joined   = (*clusters.Store)(nil)
)
