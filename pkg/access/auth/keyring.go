package auth

import (
	"crypto"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/golang-jwt/jwt/v5"
)

// key is a verification key with its algorithm and the policy for its tokens.
type key struct {
	kid    string
	method jwt.SigningMethod
	verify any // the key, in the type that the signing method requires
	policy *policy
}

// same reports whether two keys accept the same tokens.
func (k *key) same(o *key) bool {
	if k == o || o == nil {
		return k == o
	}
	public, ok := k.verify.(interface{ Equal(crypto.PublicKey) bool })
	return ok && k.kid == o.kid && k.method == o.method && k.policy == o.policy && public.Equal(o.verify)
}

// keyID identifies the key that verifies a token. During a lookup, both fields come from the unverified token, so they
// serve only as a map key. The issuer is included so that one provider cannot replace another provider's key by
// publishing the same key id (kid).
type keyID struct{ issuer, kid string }

// ring is an immutable set of keys. A change of keys replaces the whole ring.
type ring map[keyID]*key

// newRing merges key sets. For a duplicate id it keeps the first key and calls
// clash with the second.
func newRing(clash func(*key), sets ...[]*key) ring {
	r := make(ring)
	for _, k := range slices.Concat(sets...) {
		id := keyID{k.policy.issuer, k.kid}
		if _, taken := r[id]; taken {
			clash(k)
			continue
		}
		r[id] = k
	}
	return r
}

// containsAll reports whether r still contains every key of the earlier ring.
func (r ring) containsAll(earlier ring) bool {
	for id, k := range earlier {
		if !k.same(r[id]) {
			return false
		}
	}
	return true
}

// Key lookup errors.
var (
	errHeader    = errors.New("its header is not what is read here")
	errNoKey     = errors.New("there is no key for its iss and kid")
	errAlgorithm = errors.New("its algorithm is not its key's")
)

// find returns the key for a token whose signature has not been checked yet.
func (r ring) find(t *jwt.Token) (any, error) {
	c, ok := t.Claims.(*claims)
	if !ok {
		return nil, errHeader
	}
	kid, err := header(t.Raw)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errHeader, err)
	}
	k := r[keyID{c.iss, kid}]
	switch {
	case k == nil:
		return nil, errNoKey
	case t.Method != k.method:
		return nil, errAlgorithm
	}
	c.key = k
	return k.verify, nil
}

// header validates a token's header and returns its kid. It ignores embedded keys and key URLs (jku, jwk, x5u, x5c),
// which some issuers always send.
func header(token string) (kid string, err error) {
	part, _, _ := strings.Cut(token, ".")
	b, err := base64.RawURLEncoding.Strict().DecodeString(part)
	if err != nil {
		return "", err
	}
	h, err := object(b)
	if err != nil {
		return "", err
	}
	// Reject unsupported features: critical extensions (RFC 7515, 4.1.11), nested
	// tokens and unencoded claims.
	for _, name := range []string{"crit", "cty", "b64"} {
		if _, given := h[name]; given {
			return "", fmt.Errorf("%s is not supported", name)
		}
	}
	if err := checkTokenType(h); err != nil {
		return "", err
	}
	return text(h, "kid")
}

// checkTokenType checks the typ field of a token's header. It rejects tokens that are not access
// tokens, such as logout tokens (RFC 8725, 3.11). The type "at+jwt" is defined by RFC 9068.
func checkTokenType(h map[string]jsontext.Value) error {
	typ, err := text(h, "typ")
	if err != nil {
		return err
	}
	switch strings.TrimPrefix(strings.ToLower(typ), "application/") {
	case "", "jwt", "at+jwt":
		return nil
	default:
		return errors.New("typ is another kind of token")
	}
}
