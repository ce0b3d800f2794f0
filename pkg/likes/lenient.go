package likes

import "context"

type lenientKey struct{}

// Lenient returns a context for a caller that can do without memberships. While the caches are out of order and the
// database is busy, [Service.Has] then fails soon with ErrUnavailable instead of waiting.
func Lenient(ctx context.Context) context.Context { return context.WithValue(ctx, lenientKey{}, true) }

// IsLenient reports whether the context is from [Lenient].
func IsLenient(ctx context.Context) bool { return ctx.Value(lenientKey{}) != nil }
