// Package load is an open-loop load generator for HTTP servers.
//
// In an open loop, requests are scheduled at the target rate, regardless of how fast the server responds.
// Latency counts from when a request was due, not from when a connection was free to send it. So a server that
// stalls for half a second is charged with the wait of every request due in that time, not only of the few in
// flight (the "coordinated omission" of closed-loop tools; Gil Tene, "How NOT to Measure Latency", 2013).
//
// One thread sleeps by the kernel's clock until requests are due and hands them to connections; a connection is a
// goroutine with a socket and two buffers that writes a request and parses only enough of the response to find its
// end. It allocates nothing per request.
package load
