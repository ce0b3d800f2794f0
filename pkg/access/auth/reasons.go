package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"likectl/pkg/likes"
)

var algorithms = []string{jwt.SigningMethodHS256.Alg(), EdDSA, ES256, RS256}

// ErrProviderDown means that a token may be valid, but that its issuer's keys cannot be fetched. It is both an [ErrToken]
// and an ErrUnavailable. Do not sign the user out.
var ErrProviderDown error = providerDownError{}

type providerDownError struct{}

func (providerDownError) Error() string {
	return "the token cannot be checked, because the identity provider's keys are unavailable"
}

func (providerDownError) Unwrap() []error { return []error{likes.ErrUnavailable, ErrToken} }

// formError returns an error if a token has a format or an algorithm that no configuration could accept.
func formError(text string, parsed *jwt.Token) error {
	if strings.Count(text, ".") != 2 {
		return fmt.Errorf("%w: it is not a signed JWT; if it is opaque or encrypted, have the provider issue JWT access tokens", ErrToken)
	}
	if parsed == nil {
		return nil
	}
	if alg, _ := parsed.Header["alg"].(string); alg != "" && !slices.Contains(algorithms, Algorithm(alg)) {
		return fmt.Errorf("%w: its alg is %.20q; use HS256 with the secret, or RS256, ES256 or EdDSA with a provider's key", ErrToken, alg)
	}
	return nil
}

// missingKey returns the error for a token whose key was not found. The error names the likely cause.
func (k *keeper) missingKey(issuer string) error {
	cause := "its iss is not an issuer of auth.keys"
	known := issuer == k.a.cfg.Issuer
	for _, f := range k.feeds {
		switch {
		case f.source.Issuer == issuer && f.unreachable():
			return ErrProviderDown
		case f.source.Issuer == issuer:
			known = true
		case strings.TrimSuffix(f.source.Issuer, "/") == strings.TrimSuffix(issuer, "/"):
			cause = "its iss differs from the configured issuer by a trailing slash"
		}
	}
	if known {
		cause = "its issuer has no such key for the configured alg"
	}
	return fmt.Errorf("%w: %w: %s", ErrToken, errNoKey, cause)
}

// reason converts a verification error into an error for the client. The values of claims are validated only
// after the signature, so the sender of a forged token does not learn which claim is invalid.
func reason(err error) error {
	if malformed, ok := errors.AsType[malformedClaimError](err); ok {
		return fmt.Errorf("%w: its %w", ErrToken, malformed)
	}
	switch {
	case errors.Is(err, jwt.ErrTokenExpired):
		return ErrExpired
	case errors.Is(err, jwt.ErrTokenRequiredClaimMissing):
		return fmt.Errorf("%w: it lacks exp, iss or aud", ErrToken)
	case errors.Is(err, jwt.ErrTokenNotValidYet):
		return fmt.Errorf("%w: its nbf is in the future", ErrToken)
	case errors.Is(err, jwt.ErrTokenUsedBeforeIssued):
		return fmt.Errorf("%w: its iat is in the future", ErrToken)
	case errors.Is(err, jwt.ErrTokenInvalidIssuer):
		return fmt.Errorf("%w: its iss is another issuer", ErrToken)
	case errors.Is(err, jwt.ErrTokenInvalidAudience):
		return fmt.Errorf("%w: its aud is another audience", ErrToken)
	case errors.Is(err, errNoKey):
		return fmt.Errorf("%w: %w", ErrToken, errNoKey)
	case errors.Is(err, errAlgorithm):
		return fmt.Errorf("%w: %w", ErrToken, errAlgorithm)
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return fmt.Errorf("%w: it is not signed with the secret or a key of this server; "+
			"to sign with the secret, use HS256 and its 32 decoded bytes, not its hex or base64 text", ErrToken)
	case errors.Is(err, ErrToken):
		return err
	default:
		return ErrToken
	}
}
