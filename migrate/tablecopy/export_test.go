package tablecopy

import "context"

// Verify compares all rows in one range, and passes on each page.
func (c *Copier) Verify(ctx context.Context, repair bool, done func(Page) error) error {
	return c.pass(ctx, Position{}, done, c.verifier(repair))
}
