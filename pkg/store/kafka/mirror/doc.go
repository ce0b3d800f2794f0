// Package mirror supports copying each region's log to the other regions. It generates the configuration for
// MirrorMaker 2, and checks with heartbeats and probes that mirroring works. It also has a substitute for
// MirrorMaker, for regions that run in one process.
//
// All regions have a topic of the same name. A flow copies this topic from one region to another, and keeps each
// record in the same partition. The flow adds the header [store.Mirrored], with the origin's name, to each copy. It
// skips records that already have this header, so a copy is never copied again.
//
// MirrorMaker keeps running even if its tasks have died. The only proof that a flow works is therefore the arrival
// of a record. Heartbeats and probes use a small separate topic, which the same flows copy.
package mirror
