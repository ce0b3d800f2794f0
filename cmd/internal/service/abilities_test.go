package service

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/tiers"
)

// An ability is something that its user finds by a type assertion, and does without if a wrapper hides it.
type ability struct {
	name    string
	present bool
	// These list the tiers that have the ability.
	sqlite, postgres string
}

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}

// has is for the methods of interfaces that other packages do not export.
func has(v any, method string) bool {
	return v != nil && reflect.ValueOf(v).MethodByName(method).IsValid()
}

func abilitiesOf(a *Assembly) []ability {
	const all, none = "12345", ""
	db := a.Stores.Databases[0]
	rows := a.Databases.Tables()[0]
	ledger := a.Tier.Ledgers.Databases[0]
	edges := a.Stores.Registers
	return []ability{
		{"the service reads whole pages", is[likes.PageReader](a.Tier.Service), all, all},
		{"the service reads a feed with one statement", has(a.Tier.Service, "Feed"), "1", "1"},
		{"the service takes preloaded counts", is[preload.Counts](a.Tier.Service), "2345", "2345"},
		{"the service reads counts from records", has(a.Tier.Service, "CountsFrom"), "2345", "2345"},
		{"the service checks the rate limit beside its reads", has(a.Tier.Service, "ChecksAdmission"), "345", "345"},

		{"the catalog takes batches", is[store.CatalogWriter](a.GuardedCatalog()), all, all},
		{"the catalog adds an item with its text id", has(a.GuardedCatalog(), "AddItem"), none, "1234"},
		{"the catalog lists restricted items", is[visibility.Lister](a.Stores.All), none, all},
		{"the catalog gives a copier each database's changes", has(a.Databases.Region().CatalogTables(), "ChangePages"), all, all},

		{"the store reads pages by item", is[store.PageReader](a.Tier.Store), "123", "123"},
		{"the store keeps pages in memory", has(a.Tier.Store, "PagesInMemory"), "123", none},
		{"the store reads several counters at once", is[store.MixedReader](a.Tier.Store), "123", "123"},
		{"the store overlaps slow reads", coalesce.SparesOf(a.Tier.Store) != coalesce.Spares{}, none, "123"},

		{"the auditor reads counts", has(a.Tier.Auditor, "Counts"), all, all},
		{"the auditor compares busy counters", has(a.Tier.Auditor, "AuditBusy"), "45", "45"},
		{"the auditor makes a second pass", has(a.Tier.Auditor, "InSecondPass"), "45", "45"},
		{"the auditor finds edges without a count", has(a.Tier.Auditor, "AuditUncounted"), "45", "45"},
		{"the ledger finds leftovers in the edge store", has(ledger, "FindLeftovers"), "45", "45"},
		{"the ledger reads only stored edges", has(ledger, "StoredEdges"), "45", "45"},

		// Package tiers checks the abilities of these two types.
		{"the database has every ability of SQLite", is[*sqlite.Store](db), all, none},
		{"the database has every ability of Postgres", is[*postgres.Store](db), none, all},
		{"the database preloads pages", a.Tier.Sources() != nil, none, all},
		{"the database overlaps slow preloads", a.Tier.Sources() != nil && is[coalesce.SpareSource](a.Tier.Sources()[0].Primary), none, all},
		{"the change feed sees failovers", is[store.SlotMaps](a.ChangeFeed().NewFeed().Databases[0]), none, all},
		{"the tables can be spread", is[tables.LayoutStore](rows), none, all},
		{"the tables keep recent keys", is[tables.Recent](rows), none, all},
		{"the tables sample their keys", has(rows, "SampleKeys"), none, all},
		{"the tables bound their changes", has(rows, "NewestChange"), none, all},

		{"the log probes each broker", is[store.Brokers](a.Stores.Log), "345", "345"},
		{"the log names a partition's leader", has(a.Stores.Log, "Leader"), "345", "345"},

		{"the edge store reads a user's edges", is[store.UserEdges](edges), "45", "45"},
		{"the edge store is scanned in parts", has(edges, "Part"), none, "45"},
	}
}

func TestAbilitiesOfEachTier(t *testing.T) {
	for _, engine := range []tiers.Engine{tiers.SQLite, tiers.Postgres} {
		for tier := 1; tier <= tiers.Built; tier++ {
			t.Run(fmt.Sprint(engine, "/", tier), func(t *testing.T) {
				opened, err := Assemble(t.Context(), configOn(t, engine, tier), Options{Serve: true, Register: true, Log: slog.New(slog.DiscardHandler)})
				require.NoError(t, err)
				t.Cleanup(func() { require.NoError(t, opened.Close(context.Background())) })
				for _, a := range abilitiesOf(opened) {
					want := a.sqlite
					if engine == tiers.Postgres {
						want = a.postgres
					}
					require.Equal(t, strings.Contains(want, strconv.Itoa(tier)), a.present, a.name)
				}
			})
		}
	}
}

// configOn returns the configuration of an empty service. Redis and Kafka are substitutes, and Cassandra is down.
func configOn(t *testing.T, engine tiers.Engine, tier int) config.Config {
	cfg, err := config.Load("", map[string]any{
		"data": t.TempDir(), "tier": tier, "embedded": true, "ids.items": "text", "kafka.partitions": 2, "kafka.stripes": 2, "kafka.timeout": "30s",
		"ids.nfc": true, "ids.lowercase_uuids": true,
	})
	require.NoError(t, err)
	if cfg.Needs().Regions {
		cfg.Regions = cfg.Regions[:1]
		cfg = cfg.In(cfg.Regions[0])
	}
	if engine == tiers.Postgres {
		cfg.Embedded = false
		cfg.Postgres.DSN = newDatabase(t)
		cfg.Cassandra.Addrs = []string{hangingUp(t)}
	}
	return cfg
}

func newDatabase(t *testing.T) config.Secret {
	return config.Secret(containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp))
}

// hangingUp returns the address of a server that closes every connection.
func hangingUp(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_ = conn.Close()
		}
	}()
	return l.Addr().String()
}
