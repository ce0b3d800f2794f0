package admission

import (
	"context"
	"sync"
)

type checkKey struct{}

// WithCheck postpones a check, such as a shared rate limit, so that it can run beside a write's reads. Pass the context
// only to code that calls [Check] before it stores anything.
func WithCheck(ctx context.Context, check func() error) context.Context {
	return context.WithValue(ctx, checkKey{}, sync.OnceValue(check))
}

// Check runs the context's postponed check, if any. Later calls return the same result.
func Check(ctx context.Context) error {
	if check, ok := ctx.Value(checkKey{}).(func() error); ok {
		return check()
	}
	return nil
}
