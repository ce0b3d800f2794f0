package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
)

func TestAnonymousSessionsAreReportedUntilAClaimRefusesThem(t *testing.T) {
	for issuer, condition := range map[string]string{
		"https://securetoken.google.com/shop": "firebase.sign_in_provider!=anonymous",
		"https://shop.supabase.co/auth/v1":    "is_anonymous=false",
	} {
		var r Report
		r.CheckSignIn(config.Config{Auth: config.Auth{Keys: []config.AuthKey{
			{Issuer: "https://login.example.com/"},
			{Issuer: issuer, RequiredClaims: []string{condition}},
			{Issuer: issuer, RequiredClaims: []string{"role=authenticated"}},
		}}})
		require.Len(t, r.Findings, 1)
		require.Regexp(t, `keys\[2\].*`+condition, fmt.Sprint(r.Findings[0]))
	}
}
