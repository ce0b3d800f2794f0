// Package auth mints and verifies the bearer tokens that identify callers.
//
// A token is a JWT (RFC 7519). likectl signs its own tokens with its secret (HMAC-SHA-256). Other issuers use
// EdDSA, ES256 or RS256, and their public keys come from a file or a JWKS URL ([Source]). The claims are:
//
//   - iss and aud must match the values in the key's [Source]. In likectl's own
//     tokens they must match the values in [Config].
//   - sub is the user: a canonical integer or a text id. A source may use
//     another claim.
//   - scope is exactly one of user, service and admin, and the key must be
//     allowed to grant it. A source may use another claim, other values, or a
//     fixed scope.
//   - exp is required and at most ten years ahead. nbf and iat are checked if
//     present.
//
// The key determines the algorithm, and the token's alg must match. This rules
// out "none" and algorithm confusion (RFC 8725, 3.1). Keys are looked up by iss
// and kid together, so one issuer cannot shadow another's key. No part of a
// token is used as a path, URL or key. JSON names are case-sensitive and must
// be unique.
//
// An [Authority] created by [Open] reloads its keys periodically. If a source cannot be read, its previous keys stay in
// use. A token with an unknown key id (kid) triggers a reload of the issuer's URLs, at most every ten seconds. Verified
// tokens are cached, and removing a key clears the cache.
package auth
