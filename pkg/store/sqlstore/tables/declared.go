package tables

import "slices"

// These variables are declared before the tables below, so that Go initializes the tables in source order.
var (
	declared         []*Table
	itemType, itemID = col("item_type", Small), col("item_id", Int)
)

// The tables that hold the service's data. Add new tables at the end, because an unfinished migration remembers a table
// by its position.
var (
	ItemTypes    = Declare(Table{Name: "item_types", Regions: Configured, Keys: 1, Columns: []Column{col("type", Small), col("name", Text)}})
	CounterTypes = Declare(Table{Name: "counter_types", Keys: 1, Columns: []Column{col("counter", Small), col("name", Text)}})
	TextIDs      = Declare(Table{Name: "text_ids", Keys: 1, Columns: []Column{col("key_number", Int), col("digest", Int), col("name", Text)}})
	Items        = Declare(Table{Name: "items", Keys: 2, Columns: []Column{
		itemType, itemID, user("owner_id", Int), col("level", Small), col("state", Small), col("hide_counts", Bool), col("locked", Bool),
	}})
	Blocks     = Declare(Table{Name: "blocks", Keys: 2, Columns: []Column{user("blocker_id", Int), user("blocked_id", Int)}})
	ItemBlocks = Declare(Table{Name: "item_blocks", Keys: 3, Columns: []Column{itemType, itemID, user("blocked_id", Int)}})
	Follows    = Declare(Table{Name: "follows", Keys: 2, Columns: []Column{user("follower_id", Int), user("followee_id", Int)}})
	Erasures   = Declare(Table{Name: "erasures", Home: Everywhere, Regions: Seeded, Merge: userMerge, Keys: 1, Columns: []Column{
		col("user_hash", UUID), col("begun_at", TimeOrNever), col("finished_at", OptionalTime), user("user_id", OptionalInt),
		user("into_id", OptionalInt), col("merged", Bool), col("edges", Int), col("tombstones", Int), col("relations", Int),
	}})
	Edges = Declare(Table{Name: "edges", Home: BySlot, Regions: Replayed, Keys: 4, Columns: []Column{
		col("counter", Small), itemType, itemID, user("user_id", Int), col("liked", Bool), col("clock", Int), col("liked_at", Time),
	}})
	Counters = Declare(Table{Name: "counters", Home: BySlot, Regions: Seeded, Keys: 3, Columns: []Column{
		col("counter", Small), itemType, itemID, col("count", Int), col("version", Int),
	}})
	Events = Declare(Table{Name: "tally_events", Home: BySlot, Regions: Seeded, Keys: 4, Columns: []Column{
		col("event_id", UUID), col("counter", Small), itemType, itemID, col("at", Time),
	}})
	ItemMerges = Declare(Table{Name: "item_merges", Merge: itemMerge, Keys: 2, Columns: []Column{
		itemType, itemID, col("into_type", Small), col("into_id", Int), col("finished", Bool),
	}})

	Outbox      = declareDerived("change_outbox")
	ChangePages = declareDerived("change_pages")
	HeldChanges = declareDerived("change_held")
	ChangeJobs  = declareDerived("change_jobs")
	TopBuckets  = declareDerived("top_buckets")
	TopLists    = declareDerived("top_lists")
	TopSums     = declareDerived("top_sums")

	ItemTopics = Declare(Table{Name: "item_topics", Keys: 2, Columns: []Column{itemType, itemID, col("topic", Text)}})
	// TopDays is computed by each region's top lists. It is backed up, because old views cannot be counted again.
	TopDays = Declare(Table{Name: "top_days", Regions: Configured, Keys: 4, Columns: []Column{
		col("counter", Small), itemType, itemID, col("day", Int), col("count", Int),
	}})

	// Each region records a merge when it finishes its own part.
	UserMerges = Declare(Table{Name: "user_merges", Regions: Seeded, Keys: 1, Columns: []Column{col("user_hash", UUID), user("into_id", Int)}})
)

// Local returns the names of the tables that belong to one database, and are never copied or backed up.
func Local() []string {
	return []string{
		"likectl_schema", "likectl_meta", "user_hash_key", "likectl_notes", "likectl_placements", // the database's identity
		"likectl_log", "likectl_members", "likectl_instances", "likectl_turns", "likectl_peers", // offsets and leases
		"likectl_slots", "likectl_move", "likectl_migration", "likectl_followers", "likectl_changes", // slot moves and migrations
		"registers", "edge_counts", "likectl_redo", // tier 4 rebuilds these from replayed edges
		"cache_dirty", "likectl_journal", "deleted_edges", // pending updates of caches and of the change feed
		"likectl_recent_keys", // what a promotion compares
	}
}

// Declare adds a table to [All]. Call it only to initialize a package variable.
func Declare(t Table) *Table {
	declared = append(declared, &t)
	return &t
}

// All returns every table except the [Local] and the [Derived] ones.
func All() []*Table { return slices.DeleteFunc(Migrated(), isDerived) }

// Derived returns the tables of the change feed and the top lists. A migration copies these tables, but they
// start empty in a restored store or a new region.
func Derived() []*Table {
	return slices.DeleteFunc(Migrated(), func(t *Table) bool { return !isDerived(t) })
}

// Migrated returns [All] and [Derived], in the order of their declarations.
func Migrated() []*Table { return slices.Clone(declared) }

func declareDerived(name string) *Table {
	return Declare(Table{Name: name, Keys: 1, Columns: []Column{col("id", Int), col("data", Blob)}, derived: true})
}

func isDerived(t *Table) bool { return t.derived }

// Where returns the tables that meet a condition.
func Where(f func(*Table) bool) []*Table {
	return slices.DeleteFunc(All(), func(t *Table) bool { return !f(t) })
}

// Named returns the table with a name, or nil.
func Named(name string) *Table {
	if i := slices.IndexFunc(declared, func(t *Table) bool { return t.Name == name }); i >= 0 {
		return declared[i]
	}
	return nil
}

func col(name string, kind Kind) Column  { return Column{Name: name, Kind: kind} }
func user(name string, kind Kind) Column { return Column{Name: name, Kind: kind, User: true} }
