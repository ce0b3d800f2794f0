package doctor

import (
	"context"
	"errors"
	"strings"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const noStart = "the service does not start"

// configuration checks the files that the configuration refers to, and loads the token keys from every source.
func (r *Report) configuration(ctx context.Context, cfg config.Config) {
	for _, p := range cfg.Preflight(ctx) {
		r.bad(Fail, "configuration "+p.Key, p.Text, noStart, "correct it; likectl config validate checks it again")
	}
	sources, _ := cfg.Auth.Sources() // cannot fail: the configuration has been validated
	for _, s := range sources {
		const refused = "its tokens are refused with 401"
		switch ids, rejected, err := s.Inspect(ctx); {
		case s.File != "" && (err != nil || len(ids) == 0): // already reported by Preflight
		case err != nil:
			r.bad(Fail, s.Name, err.Error(), refused+" until it can be read", "check jwks_url and the network")
		case len(ids) == 0:
			r.bad(Fail, s.Name, errors.Join(append(rejected, errors.New("no "+s.Alg+" key for signatures"))...).Error(), refused, "compare alg and kid with what "+s.URL+" returns")
		case len(rejected) > 0:
			r.bad(Warn, s.Name, errors.Join(rejected...).Error(), "tokens signed with those keys are refused; the other keys work", "have the provider replace them")
		default:
			r.ok(s.Name, "keys "+strings.Join(ids, ", "), "tokens of "+s.Issuer+" can be verified")
		}
	}
}

// itemTypes compares the configured types with those that a database has registered.
func (r *Report) itemTypes(cfg config.Config, registered map[string]likes.ItemType) {
	configured := make(map[string]likes.ItemType)
	for name, n := range cfg.Items.Types {
		configured[name] = likes.ItemType(n) //nolint:gosec // Config.Validate has checked the range
	}
	if _, err := store.NewItemTypes(registered, configured); err != nil {
		r.bad(Fail, "item types", err.Error(), noStart, "correct items.types")
	}
}
