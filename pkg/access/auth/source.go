package auth

import (
	"cmp"
	"slices"
	"strings"

	"likectl/pkg/access/httpcall"
	"likectl/pkg/likes"
)

// The supported public-key algorithms (RFC 7518, 3.1; RFC 8037, 3.1). HS256 is used only
// with likectl's own secret, because anyone who can verify an HS256 token can also sign one.
const (
	EdDSA = "EdDSA"
	ES256 = "ES256"
	RS256 = "RS256"
)

// ed25519Alg is the name that RFC 9864 gives to EdDSA on the only supported curve.
const ed25519Alg = "Ed25519"

// Algorithm returns the name under which this package knows an algorithm.
func Algorithm(name string) string {
	if name == ed25519Alg {
		return EdDSA
	}
	return name
}

// Source describes where to load an issuer's public keys, and which claims its
// tokens must have.
type Source struct {
	// Name identifies the source in errors and logs, such as "auth.keys[0]".
	Name string
	// Exactly one of File and URL is set. The document there is a JWKS, or a JSON object that maps key ids
	// to certificates (Firebase's format). A file may instead hold a single JWK, PEM key or PEM certificate.
	File, URL string
	// Alg is the signature algorithm. Keys for other algorithms or uses are skipped.
	Alg string
	// KID is the id given to a key that has no id of its own. If KID is set, keys with any other id are skipped.
	KID string
	// Issuer and Audience are the required iss and aud claims.
	Issuer, Audience string
	// Audiences lists further audiences. A token needs one of them, or Audience, which may then be empty.
	Audiences []string
	// RequiredClaims lists conditions that every token must meet, as CLAIM=VALUE or CLAIM!=VALUE.
	RequiredClaims []string
	// AllowGuests accepts the anonymous sessions of Firebase and Supabase. A visitor can open any number of them.
	AllowGuests bool
	// AudienceClaim is the claim that must contain Audience. The default is aud, but
	// some providers use client_id or azp instead.
	AudienceClaim string
	// Scopes lists the scopes that the keys may grant. It must not be empty.
	Scopes []Scope
	// ScopeClaim is the name of the claim that holds the scope, as a space-separated string or a list.
	// If ScopeClaim is empty, Scopes must contain a single scope, and every token gets that scope.
	ScopeClaim string
	// ScopeValues maps each scope to the value that represents it in the claim. The default is the scope's name.
	ScopeValues map[Scope]string
	// UserClaim names the claim that holds the user id, as a number or as a string
	// that likes.ParseID accepts. The default is sub. Like the other claim names, it
	// may be a path into nested objects, such as app_metadata.user_id.
	UserClaim string
}

// Check returns an ErrInvalid that names the first invalid field, if there is one. It does no I/O.
func (s *Source) Check() error {
	switch {
	case (s.File == "") == (s.URL == ""):
		return likes.Errorf(likes.ErrInvalid, "file: want either file or jwks_url")
	case s.Alg != EdDSA && s.Alg != ES256 && s.Alg != RS256:
		return likes.Errorf(likes.ErrInvalid, "alg: %.20q, want EdDSA, ES256 or RS256", s.Alg)
	case s.Issuer == "":
		return likes.Errorf(likes.ErrInvalid, "issuer: must not be empty")
	case len(s.audiences()) == 0 || slices.Contains(s.Audiences, ""):
		return likes.Errorf(likes.ErrInvalid, "audience: must not be empty, or tokens for other services are accepted")
	case len(s.Scopes) == 0:
		return likes.Errorf(likes.ErrInvalid, "scopes: want at least one of user, service and admin")
	case s.ScopeClaim == "" && len(s.Scopes) > 1:
		return likes.Errorf(likes.ErrInvalid, "scope_claim: needed, since scopes has %d", len(s.Scopes))
	case s.ScopeClaim == "" && len(s.ScopeValues) > 0:
		return likes.Errorf(likes.ErrInvalid, "scope_values: read only with scope_claim")
	}

	for _, scope := range s.Scopes {
		if !slices.Contains(scopes[:], scope) {
			return likes.Errorf(likes.ErrInvalid, "scopes: %v is unknown", scope)
		}
	}
	for _, text := range s.RequiredClaims {
		if _, ok := parseRequirement(text); !ok {
			return likes.Errorf(likes.ErrInvalid, "required_claims: %q: want CLAIM=VALUE or CLAIM!=VALUE, with no quotes around the value", text)
		}
	}
	if err := s.checkValues(); err != nil {
		return err
	}

	if s.URL != "" { // require HTTPS, since an attacker who alters the response could forge tokens
		if err := httpcall.CheckURL(s.URL); err != nil {
			return likes.Errorf(likes.ErrInvalid, "jwks_url: %w", err)
		}
	}
	return nil
}

func (s *Source) audiences() []string {
	return slices.DeleteFunc(append([]string{s.Audience}, s.Audiences...), func(a string) bool { return a == "" })
}

// checkValues requires a distinct, single-word value for each scope.
func (s *Source) checkValues() error {
	used := make(map[string]Scope)
	for _, scope := range scopes {
		value, given := s.ScopeValues[scope]
		if given && (value == "" || len(strings.Fields(value)) != 1 || strings.TrimSpace(value) != value) {
			return likes.Errorf(likes.ErrInvalid, "scope_values: %v: want one word", scope)
		}
		value = cmp.Or(value, scope.String())
		if other, taken := used[value]; taken {
			return likes.Errorf(likes.ErrInvalid, "scope_values: %q stands for %v and %v", value, other, scope)
		}
		used[value] = scope
	}
	for scope := range s.ScopeValues {
		if !slices.Contains(scopes[:], scope) {
			return likes.Errorf(likes.ErrInvalid, "scope_values: %v is unknown", scope)
		}
	}
	return nil
}
