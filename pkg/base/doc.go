// Package base groups the building blocks that know nothing about stores or HTTP routes: batching, circuit breakers,
// clocks, retries, progress, files, and the tables behind in-process caches.
package base
