package doctor

import (
	"fmt"
	"slices"
	"strings"

	"likectl/pkg/config"
)

// CheckSignIn warns of identity providers whose anonymous sessions would count as users. [Run] omits this check, as it
// does [Report.CheckLikers].
func (r *Report) CheckSignIn(cfg config.Config) {
	for i, key := range cfg.Auth.Keys {
		var provider, claim, condition string
		switch {
		case strings.HasPrefix(key.Issuer, "https://securetoken.google.com/"):
			provider, claim, condition = "Firebase", "firebase.sign_in_provider", "!=anonymous"
		case strings.HasSuffix(key.Issuer, "/auth/v1"): // also under a custom domain
			provider, claim, condition = "Supabase", "is_anonymous", "=false"
		default:
			continue
		}
		if !slices.ContainsFunc(key.RequiredClaims, func(c string) bool { return strings.Contains(c, claim) }) {
			r.bad(Warn, "anonymous users", fmt.Sprintf("auth.keys[%d] accepts anonymous %s sessions", i, provider),
				"if that sign-in method is on, one visitor can add any number of likes", "add required_claims: ["+claim+condition+"] to the entry")
		}
	}
}
