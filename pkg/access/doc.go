// Package access groups the checks of who may do and see what: tokens, visibility, rate limits and abuse rules, and the
// calls to a product's own services that these make.
package access
