// Package httpserver accepts HTTP connections within limits on their number, time and size. [Server] runs the API's
// handler on fasthttp, and [AdminServer] the admin API's on net/http. It knows no routes.
package httpserver
