// Package load is an open-loop load generator for HTTP servers.
//
// In an open loop, requests are scheduled at the target rate, regardless of how fast the server responds. Latency is
// measured from the time at which a request was due, even if no connection was free to send it. If the server stalls,
// the latencies therefore include the wait of every request that was due during the stall. Closed-loop tools record
// only the few requests in flight ("coordinated omission"; Gil Tene, "How NOT to Measure Latency", 2013).
//
// One thread sleeps on a kernel timer until a request is due, and then hands the request to a connection. Each
// connection is a goroutine with a socket and two buffers. It writes the request, and parses only enough of the
// response to find its end. It allocates nothing per request.
package load
