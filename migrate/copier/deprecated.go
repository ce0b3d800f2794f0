package copier

import (
	"context"
	"time"

	"likectl/pkg/retry"
)

// Verify compares all rows, and corrects the target if repair is set. It ignores rows with a change that is
// waiting to be copied.
//
// Deprecated: use [Copier.Verifying].
func (c *Copier) Verify(ctx context.Context, repair bool, done func(Page) error) error {
	return c.pass(ctx, Position{}, done, c.verifier(repair))
}

// Run drains at an interval until the context ends or a store fails.
//
// Deprecated: call [Copier.Drain] in a loop.
func (c *Copier) Run(ctx context.Context, every time.Duration) error {
	for {
		if _, err := c.Drain(ctx); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, every); err != nil {
			return err
		}
	}
}
