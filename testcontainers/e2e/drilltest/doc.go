// Package drilltest sends a product's traffic to likectl processes on real servers while backends fail. It uses only
// the commands and the HTTP API, and checks every response against an oracle. A quarter of the visitors have long histories.
//
// In any outage, nobody sees an item that they may not see, no count or own reaction is wrong, and a degraded response
// says so. The promises of availability depend on the deployment:
//
//   - With a replica, each lenient feed has all its counts, and up to tier 2 the viewer's own reactions. From tier 2 on
//     no like fails, unless its commit was under way.
//   - Without one, from tier 2 on, a lenient feed has every public item that the instance has served before, unless a
//     block may apply to the viewer. A restart or a promotion of Postgres empties that cache.
//
// A stale feed may lack its viewer's like while that is in another instance's spool.
//
// The drill of nodes has a Redis Cluster, four databases and up to three brokers, and breaks one node at a time. It limits
// the statements that a fault adds. With Postgres confined to twice its usual CPU, no lenient feed and no like may fail.
//
// The drill of bursts multiplies the clicks for 15 seconds, beyond what a model disk takes. No feed may fail, and from tier 3
// on no click or vote.
//
// Other events must not disturb visitors at all: an item with millions of likes, a long snapshot, and the work that follows
// a restart. Their tests check counted work, and log response times.
//
// These variables change the nightly tests:
//
//	LIKECTL_TEST_ITEMS     the number of items; a million by default
//	LIKECTL_TEST_RATE      requests a second; by default 100 in TestDrill, which has three instances at every tier, and else 300
//	LIKECTL_TEST_SNAPSHOT  how many minutes the snapshot is open; 12 by default
//	LIKECTL_TEST_MINUTES   how many minutes the background jobs are watched at each tier; 12 by default
//	LIKECTL_TEST_BIN       a folder with the binary `likectl`, which is then not built
package drilltest
