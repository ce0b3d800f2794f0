// Package tier5 joins several tier 4 deployments into one service, in which each deployment is an active region.
//
// Each region is a whole tier 4 and answers every request from its own backends. MirrorMaker 2 copies each region's log
// to the others (package mirror), and every region applies all records. Writes to an edge can be applied in any order,
// and tally events are deduplicated by id. Regions with the same records therefore have the same counts, even if
// records were reordered or repeated. Likes need no lease or failover between regions; the price is that each like is
// processed once in every region.
//
// # Invariants
//
//   - Of two operations on an edge the greater clock wins. On a tie, the unlike wins. A clock
//     carries its region, so clocks of different regions are never equal.
//   - A version token names its region. Other regions ignore the token's offset, and use the token's
//     clock to order the user's next operation.
//   - Each region has its own Cassandra keyspace, which is not replicated to other regions. If an edge reached a region
//     before its log record, the record would look like a duplicate and would not be counted.
//   - Only the home region accepts catalog changes and erasures. Other regions forward such requests
//     to it and copy the results (package regionsync). The [Topology] with the greatest epoch names
//     the home region.
//   - The home region's record of an erasure keeps the user's id, and stays unfinished,
//     until every region has finished.
//
// # What a failure loses
//
// A network partition between regions loses nothing unless it outlasts the log's retention. A region
// that is lost for good takes with it the likes that no other region had received.
//
// # Promotions
//
// In each region, triggers note the keys of changed catalog rows and of new erasures in the table likectl_recent_keys.
// A key is dropped about a minute after all regions have the change, so the table grows while a region is unreachable.
// A promotion compares only those rows. It compares all rows if the keys may be incomplete:
//
//   - A region or database has kept keys for less than a minute, or another region lags behind that time.
//   - No aggregator has kept them for a day, or a trigger was disabled.
//   - The clocks of the databases differ by more than 30 s.
//   - Two regions have not followed the same home region.
//   - The service is embedded.
//
// Older differences are found in the background. About once an hour, each region compares its whole catalog with the
// home region's, and carries out the erasures that were finished without it.
package tier5
