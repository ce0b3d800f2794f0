package profile

import "context"

// ReplaceProfile replaces the recorded rules by those of the configuration.
//
// Deprecated: use [Databases.ReplaceRules].
func (d *Databases) ReplaceProfile(ctx context.Context) (lifted []string, err error) {
	return d.ReplaceRules(ctx, d.Config.Rules())
}
