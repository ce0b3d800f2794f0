package tiers

import (
	"likectl/pkg/access/visibility"
	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sqlstore"
	"likectl/tiers/internal/reactioncache"
)

// The stores have the methods that callers look up at run time.
var (
	_ reactioncache.BulkReader    = sqlstore.Database(nil)
	_ reactioncache.HistoryReader = (*postgres.Store)(nil)
	_ coalesce.SpareSource        = (*postgres.Store)(nil)
	_ visibility.Lister           = (*multidb.Store)(nil)
)

// The wrappers keep the abilities of the values that they wrap.
var (
	_ localcache.ChangeLog = roleCache{}
	_ reactioncache.Editor = roleSets{}
	_ likes.PageReader     = outwaiting{}
	_ preload.Counts       = outwaiting{}
	_ likes.PageReader     = replicaReads{}
)
