// Package client implements [likes.Service] over likectl's HTTP API, so that
// the same code can run inside or outside the server's process.
//
//	c, err := client.Open(ctx, client.Default("http://127.0.0.1:8080", client.Static(token)))
//
// # Errors and retries
//
// The client never retries, since only the caller knows how long to wait. A
// like, an unlike or an event is safe to repeat after any error.
//
//   - [likes.ErrUncertain] means that the write may have been applied: the
//     connection broke, the request timed out, or a proxy responded instead.
//     Reads never return it.
//   - [likes.ErrUnavailable], [likes.ErrOverloaded], [likes.ErrInvalid] and the
//     other kinds mean that nothing was applied.
//
// [Error] has the HTTP status, the error code and the suggested retry delay.
//
// # Differences from an in-process service
//
//   - Clocks are always 0. A write's opaque Like-Version token is in
//     [likes.Version].Mark; pass the version to Counts, Has or [Client.After].
//     Events and batched operations have no token, and their versions are
//     ignored.
//   - Has does not set LikedAt, although Likers and LikedBy do. A count returned by
//     Apply has no AsOf. All counts in one response share the AsOf of the oldest count.
//   - A mutation that sets the Fixed, LikedAt or After field fails with ErrInvalid.
//     Use `likectl import` for replays, and [Client.After] for ordering.
//
// For a server with text ids, see [Client.WithNames].
package client
