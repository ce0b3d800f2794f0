// Package mirror supports copying each region's log to the other regions. It generates the configuration for
// MirrorMaker 2, and checks with heartbeats and probes that mirroring works. It also has a substitute for
// MirrorMaker, for regions that run in one process.
//
// All regions have a topic of the same name. A flow copies this topic from one region to another. It skips records
// that have the header [store.Mirrored], and sets that header to the origin's name on all others. So every record
// reaches the same partition in every region, and a copy is never copied again.
//
// MirrorMaker keeps running even if its tasks have died. The only proof that a flow works is therefore the arrival
// of a record. Heartbeats and probes use a small separate topic, which the same flows copy.
package mirror
