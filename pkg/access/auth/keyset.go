package auth

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/golang-jwt/jwt/v5"

	"likectl/pkg/base/fileio"
)

// RSA key size limits. The minimum is from RFC 7518 (3.3). The maximum stops a provider from making verification slow.
const (
	minRSA = 2048
	maxRSA = 8192
)

// parseKeys parses a key document: a PEM key, a JWK, a JWKS, or a JSON object that maps key
// ids to PEM keys. It skips keys that are meant for other purposes. The second result has one
// error for each malformed key. A non-nil err means that the whole document is unreadable.
func parseKeys(doc []byte, s *Source, p *policy) (keys []*key, bad []error, err error) {
	if doc, err = fileio.Text(doc); err != nil {
		return nil, nil, err
	}
	doc = bytes.TrimSpace(doc)
	if !bytes.HasPrefix(doc, []byte("{")) {
		k, err := parsePEM(doc, s.KID, s.Alg, p)
		if err != nil {
			return nil, nil, err
		}
		return []*key{k}, nil, nil
	}

	members, err := object(doc)
	if err != nil {
		return nil, nil, err
	}
	var jwks []jsontext.Value
	switch list, isJWKS := members["keys"]; {
	case !isJWKS:
		jwks = []jsontext.Value{doc}
		if _, isKey := members["kty"]; !isKey {
			return parseCertificates(members, s, p)
		}
	case list[0] != '[' || json.Unmarshal(list, &jwks) != nil:
		return nil, nil, errors.New("keys is not a list")
	}

	for i, raw := range jwks {
		k, err := parseJWK(raw, s, p)
		switch {
		case err == nil && k == nil: // a key for another purpose
		case err == nil && slices.ContainsFunc(keys, func(o *key) bool { return o.kid == k.kid }):
			bad = append(bad, fmt.Errorf("key %d: there is one before it with the kid %.80q", i, k.kid))
		case err != nil:
			bad = append(bad, fmt.Errorf("key %d: %w", i, err))
		default:
			keys = append(keys, k)
		}
	}
	return keys, bad, nil
}

// parseCertificates parses a JSON object that maps key ids to PEM certificates or keys.
func parseCertificates(members map[string]jsontext.Value, s *Source, p *policy) (keys []*key, bad []error, err error) {
	errShape := errors.New("it is neither a JWK nor a JWKS: it has neither kty nor keys, nor certificates by key id")
	if len(members) == 0 {
		return nil, nil, errShape
	}
	for _, kid := range slices.Sorted(maps.Keys(members)) {
		doc, err := text(members, kid)
		if err != nil || !strings.HasPrefix(doc, "-----BEGIN ") {
			return nil, nil, errShape
		}
		switch k, err := parsePEM([]byte(doc), kid, s.Alg, p); {
		case s.KID != "" && kid != s.KID:
		case err != nil:
			bad = append(bad, fmt.Errorf("key %.80q: %w", kid, err))
		default:
			keys = append(keys, k)
		}
	}
	return keys, bad, nil
}

// parsePEM parses the single public key in a PEM text. If the text is a certificate, its signer and dates are not
// checked. The key is trusted because it comes from a file or URL that the operator has configured.
func parsePEM(doc []byte, kid, alg string, p *policy) (_ *key, err error) {
	block, rest := pem.Decode(doc)
	var public any
	switch {
	case block == nil:
		return nil, errors.New("it is neither PEM nor JSON")
	case block.Type == "PUBLIC KEY":
		public, err = x509.ParsePKIXPublicKey(block.Bytes)
	case block.Type == "RSA PUBLIC KEY":
		public, err = x509.ParsePKCS1PublicKey(block.Bytes)
	case block.Type == "CERTIFICATE":
		var certificate *x509.Certificate
		if certificate, err = x509.ParseCertificate(block.Bytes); err == nil {
			public = certificate.PublicKey
		} else {
			err = fmt.Errorf("it holds a CERTIFICATE that cannot be read: %w", err)
		}
	default:
		return nil, fmt.Errorf("it holds a %s, want a PUBLIC KEY: openssl pkey -in PRIVATE -pubout makes one", block.Type)
	}
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(rest)) > 0 {
		return nil, errors.New("something follows the key: want one key in a PEM file")
	}
	return newKey(kid, alg, public, p)
}

// newKey checks that a key matches the algorithm and is strong enough.
func newKey(kid, alg string, public any, p *policy) (*key, error) {
	k := &key{kid: kid, verify: public, policy: p}
	switch public := public.(type) {
	case ed25519.PublicKey:
		k.method = jwt.SigningMethodEdDSA
	case *ecdsa.PublicKey:
		if public.Curve != elliptic.P256() {
			return nil, fmt.Errorf("it is on the curve %s, want P-256", public.Curve.Params().Name)
		}
		k.method = jwt.SigningMethodES256
	case *rsa.PublicKey:
		if n := public.N.BitLen(); n < minRSA || n > maxRSA {
			return nil, fmt.Errorf("it is an RSA key of %d bits, want %d to %d", n, minRSA, maxRSA)
		}
		if public.E < 3 || public.E > 1<<31-1 || public.E%2 == 0 {
			return nil, fmt.Errorf("its RSA exponent is %d", public.E)
		}
		k.method = jwt.SigningMethodRS256
	default:
		return nil, fmt.Errorf("it is a %T", public)
	}
	if k.method.Alg() != alg {
		return nil, fmt.Errorf("it is a key for %s, alg says %s", k.method.Alg(), alg)
	}
	return k, nil
}

// parseJWK parses one JSON Web Key (RFC 7517, RFC 8037). It returns nil and no
// error if the key's algorithm, purpose or id does not match the source.
func parseJWK(raw jsontext.Value, s *Source, p *policy) (*key, error) {
	members, err := object(raw)
	if err != nil {
		return nil, err
	}
	value := make(map[string]string)
	for _, name := range []string{"kty", "kid", "alg", "use", "crv", "x", "y", "n", "e"} {
		if value[name], err = text(members, name); err != nil {
			return nil, err
		}
	}
	ops, err := texts(members, "key_ops")
	if err != nil {
		return nil, err
	}
	kid := value["kid"]
	if kid == "" {
		kid = s.KID
	}

	// Skip a key that is not meant for this source.
	kty := map[string]string{EdDSA: "OKP", ES256: "EC", RS256: "RSA"}
	crv := map[string]string{EdDSA: "Ed25519", ES256: "P-256"}
	switch {
	case value["kty"] != kty[s.Alg],
		value["crv"] != crv[s.Alg] && s.Alg != RS256,
		value["alg"] != "" && Algorithm(value["alg"]) != s.Alg,
		value["use"] != "" && value["use"] != "sig",
		ops != nil && !slices.Contains(ops, "verify"),
		s.KID != "" && kid != s.KID:
		return nil, nil
	}

	if _, private := members["d"]; private {
		return nil, errors.New("it is a private key: anyone who reads it can sign tokens; publish the public one")
	}
	public, err := publicKey(value)
	if err != nil {
		return nil, err
	}
	return newKey(kid, s.Alg, public, p)
}

// publicKey decodes the public key of a JWK. The caller passes only the JSON members that likectl uses, so an error in
// an unused member, such as the certificate chain (x5c), does not disable a good key.
func publicKey(value map[string]string) (any, error) {
	maps.DeleteFunc(value, func(_, v string) bool { return v == "" })
	doc, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	var jwk jose.JSONWebKey
	err = jwk.UnmarshalJSON(doc)
	return jwk.Key, err
}
