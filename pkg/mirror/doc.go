// Package mirror supports copying each region's log to the others: MirrorMaker 2's configuration, heartbeats and
// probes that show that it works, and a substitute for regions in one process.
//
// All regions have a topic of the same name. A flow from one region to another drops the records that have the
// header [store.Mirrored] and adds that header, with the origin's name, to all other records. So every record
// reaches every region, in the partition that it came from, and none travels twice.
//
// A MirrorMaker whose tasks have died keeps running, so only a record that arrives proves that a flow works.
// Heartbeats and probes travel in a small topic of their own, by the same flows.
package mirror
