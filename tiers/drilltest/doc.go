// Package drilltest sends a product's traffic to likectl processes on real servers while Postgres fails. It uses only
// the commands and the HTTP API, and checks every response against an oracle.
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
// These variables change the nightly TestDrill:
//
//	LIKECTL_TEST_ITEMS   the number of items; a million by default
//	LIKECTL_TEST_RATE    requests a second; 50 by default, which two slow cores carry beside all servers
//	LIKECTL_TEST_BIN     a folder with the binary `likectl`, which is then not built
package drilltest
