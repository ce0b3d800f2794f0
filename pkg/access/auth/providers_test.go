package auth

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"likectl/pkg/likes"
)

func TestVerify_ClaimsAsProvidersWriteThem(t *testing.T) {
	ec := issuers()["ec"]
	type object = map[string]any
	user := func(path string) func(*Source) { return func(s *Source) { s.UserClaim = path } }
	client := func(s *Source) { s.AudienceClaim = "client_id" }
	twoClients := func(s *Source) { s.Audience, s.Audiences, s.AudienceClaim = "", []string{"web", "mobile"}, "client_id" }
	twoAudiences := func(s *Source) { s.Audiences = []string{"mobile"} }
	requiring := func(claims ...string) func(*Source) { return func(s *Source) { s.RequiredClaims = claims } }
	supabase, firebase := requiring("is_anonymous=false"), requiring("firebase.sign_in_provider != anonymous")
	for name, c := range map[string]struct {
		source func(*Source)
		claims jwt.MapClaims
		want   likes.UserID // 0: refused
	}{
		"a number":               {user("uid"), jwt.MapClaims{"uid": int64(9007199254740993)}, 9007199254740993},
		"a negative number":      {user("uid"), jwt.MapClaims{"uid": -1}, 0},
		"inside an object":       {user("app_metadata.id"), jwt.MapClaims{"app_metadata": object{"id": 7}}, 7},
		"not inside that object": {user("app_metadata.sub"), jwt.MapClaims{"app_metadata": "7"}, 0},
		"a name with dots":       {user("https://app.example/id"), jwt.MapClaims{"https://app.example/id": "7"}, 7},
		"inside such a name":     {user("https://hasura.io/jwt/claims.x-id"), jwt.MapClaims{"https://hasura.io/jwt/claims": object{"x-id": "7"}}, 7},
		"nested roles": {
			func(s *Source) { s.ScopeClaim = "realm_access.roles" },
			jwt.MapClaims{"scope": nil, "realm_access": object{"roles": []string{"offline", "user"}}},
			42,
		},
		"client_id for aud":    {client, jwt.MapClaims{"aud": nil, "client_id": "likes"}, 42},
		"azp for aud":          {func(s *Source) { s.AudienceClaim = "azp" }, jwt.MapClaims{"aud": "other", "azp": "likes"}, 42},
		"another client_id":    {client, jwt.MapClaims{"client_id": "other"}, 0},
		"no client_id":         {client, nil, 0},
		"client_id not set up": {user(""), jwt.MapClaims{"aud": nil, "client_id": "likes"}, 0},
		"many groups":          {user(""), jwt.MapClaims{"groups": strings.Repeat("g", 3*MaxToken)}, 42},

		"the second client":    {twoClients, jwt.MapClaims{"client_id": "mobile"}, 42},
		"an empty client":      {twoClients, jwt.MapClaims{"client_id": ""}, 0},
		"the first audience":   {twoAudiences, nil, 42},
		"the second audience":  {twoAudiences, jwt.MapClaims{"aud": "mobile"}, 42},
		"a third audience":     {twoAudiences, jwt.MapClaims{"aud": "tv"}, 0},
		"user and admin":       {user(""), jwt.MapClaims{"scope": "user admin"}, 42},
		"admin in a list":      {user(""), jwt.MapClaims{"scope": []string{"admin", "user"}}, 42},
		"Supabase, signed in":  {supabase, jwt.MapClaims{"is_anonymous": false}, 42},
		"Supabase, anonymous":  {supabase, jwt.MapClaims{"is_anonymous": true}, 0},
		"Firebase, signed in":  {firebase, jwt.MapClaims{"firebase": object{"sign_in_provider": "password"}}, 42},
		"Firebase, anonymous":  {firebase, jwt.MapClaims{"firebase": object{"sign_in_provider": "anonymous"}}, 0},
		"a guest of Supabase":  {user(""), jwt.MapClaims{"is_anonymous": true}, 0},
		"a guest of Firebase":  {user(""), jwt.MapClaims{"firebase": object{"sign_in_provider": "anonymous"}}, 0},
		"an admitted guest":    {func(s *Source) { s.AllowGuests = true }, jwt.MapClaims{"is_anonymous": true}, 42},
		"no required claim":    {firebase, nil, 0},
		"an object as a value": {requiring("firebase!=anonymous"), jwt.MapClaims{"firebase": object{}}, 0},
		"in a required group":  {requiring("groups=a", "groups!=c"), jwt.MapClaims{"groups": []string{"b", "a"}}, 42},
		"in a refused group":   {requiring("groups=a", "groups!=b"), jwt.MapClaims{"groups": []string{"b", "a"}}, 0},
	} {
		a := opened(t, ec.source(in(file(t, "keys", jwks(ec.jwk()))), c.source))
		id, err := a.Verify(ec.token(t, time.Now(), c.claims, nil))
		require.Equal(t, c.want, id.User, "%s: %v", name, err)
		require.Equal(t, c.want == 0, err != nil, name)
		require.LessOrEqual(t, id.Scope, User, name)
	}
}

func TestSource_RefusesConditionsThatItWouldMisread(t *testing.T) {
	for _, text := range []string{"", "verified", "=true", "kind!=", "kind!==guest", `kind != "guest"`} {
		s := issuers()["ec"].source(in("keys"), func(s *Source) { s.RequiredClaims = []string{text} })
		require.ErrorContains(t, s.Check(), "required_claims", text)
	}
}

func TestVerify_Ed25519IsEdDSA(t *testing.T) {
	ed := issuers()["ed"]
	jwk := ed.jwk()
	jwk["alg"] = "Ed25519"
	a := opened(t, ed.source(in(file(t, "keys", jwks(jwk)))))
	for _, alg := range []string{"Ed25519", EdDSA} {
		_, err := a.Verify(ed.token(t, time.Now(), nil, map[string]any{"alg": alg}))
		require.NoError(t, err, alg)
	}
}

func TestOpen_AKeyFileInUTF16(t *testing.T) {
	ed := issuers()["ed"]
	doc := must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(jwks(ed.jwk())))
	_, err := opened(t, ed.source(in(file(t, "keys", doc)))).Verify(ed.token(t, time.Now(), nil, nil))
	require.NoError(t, err)
}

func TestOpen_CertificatesByKeyID(t *testing.T) {
	rsa := issuers()["rsa"]
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, rsa.key.Public(), rsa.key))
	doc := must(json.Marshal(map[string]string{rsa.kid: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))}))
	source := rsa.source(at(newProvider(t, doc).URL))
	a := opened(t, source)
	_, err := a.Verify(rsa.token(t, time.Now(), nil, nil))
	require.NoError(t, err)
	_, err = a.Verify(issuers()["evil"].token(t, time.Now(), nil, nil))
	require.ErrorIs(t, err, ErrToken)
	ids, rejected, err := source.Inspect(t.Context())
	require.NoError(t, err)
	require.Empty(t, rejected)
	require.Equal(t, []string{`"r1"`}, ids)
}
