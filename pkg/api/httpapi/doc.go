// Package httpapi has the routes of the HTTP API over a likes.Service. The route table is in api.go, and openapi.json
// describes each route. A file's name begins with its part: route_ for handlers, request_ for reading a request, write_
// for the steps of a like, live_ for streams, and response_ for encoding. These rules hold for all routes:
//
//   - A request is fully validated before any store is called, and the error
//     names the bad field. Unknown and duplicate members are refused.
//   - A user token acts for its own user. A service token names the user in
//     user_id.
//   - Rate limits ([Rates]), visibility and abuse rules are checked before the
//     service is called. Abuse rules never block an unlike.
//   - Views and shares are deduplicated by event_id. The API generates one if
//     it is missing, so a client that retries should send its own. A view needs
//     no token, because most viewers are anonymous. An event's user is not
//     stored.
//   - Public counts may be kept by shared caches, and have entity tags.
//     Personal responses are "private, no-store". A GET changes nothing.
//   - A store failure is never reported as a count of 0 or as "not liked". It
//     is a 503 that says whether the write may have been applied, or an error
//     on the affected entries. response_errors.go maps errors to statuses.
package httpapi
