package auth

import (
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func TestVerify_NamesTheCauseOfAMistakenSetup(t *testing.T) {
	ec := issuers()["ec"]
	source := ec.source(in(file(t, "keys.json", jwks(ec.jwk()))))
	source.UserClaim = "member"
	a, now := opened(t, source), time.Now()
	for cause, token := range map[string]string{
		"by a trailing slash":    ec.token(t, now, jwt.MapClaims{"iss": strings.TrimSuffix(source.Issuer+"/", "//")}, nil),
		"not an issuer":          ec.token(t, now, jwt.MapClaims{"iss": "other"}, nil),
		"has no such key":        ec.token(t, now, nil, map[string]any{"kid": "other"}),
		"lacks the claim member": ec.token(t, now, nil, nil),
		`its alg is "PS256"`:     ec.token(t, now, nil, map[string]any{"alg": "PS256"}),
		`its alg is "Ed448"`:     ec.token(t, now, nil, map[string]any{"alg": "Ed448"}),
		"opaque":                 "k3JHd8sLq0",
	} {
		_, err := a.Verify(token)
		require.ErrorContains(t, err, cause)
		require.ErrorIs(t, err, ErrToken)
		require.NotErrorIs(t, err, likes.ErrUnavailable)
	}
}
