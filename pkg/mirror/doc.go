// Package mirror supports copying each region's log to the others: MirrorMaker 2's configuration, heartbeats and
// probes that show that it works, and a substitute for regions in one process.
//
// All regions have a topic of the same name. A flow from one region to another drops the records that have the header
// [store.Mirrored] and adds it, with the origin's name, to the rest. So every record reaches every region, in the
// partition that it came from, and none travels twice.
//
// A MirrorMaker whose tasks have died keeps running, so only a record that arrives proves a flow. Heartbeats and
// probes travel in a small topic of their own, by the same flows.
package mirror
