// Package api groups what speaks HTTP: the API's routes and its server, the admin API, the dashboard, metrics and
// traces.
package api
