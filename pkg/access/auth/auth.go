package auth

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

const (
	// SecretSize is the secret's length in bytes. RFC 7518 (3.2) requires at
	// least the output size of HMAC-SHA-256.
	SecretSize = 32

	// MaxToken is the maximum length of a cached token, in bytes. A longer token has its
	// signature checked on every request. likectl's own tokens have about 250 bytes.
	MaxToken = 4096
	// maxRead is the maximum length of an accepted token, in bytes. It is large
	// because some providers put all of a user's groups into the token.
	maxRead = 64 << 10

	// maxLeeway is the upper limit of Config.Leeway. A larger leeway would only keep expired tokens valid.
	maxLeeway = 5 * time.Minute

	// MaxTTL is the maximum lifetime of a minted token.
	MaxTTL = 10 * 365 * 24 * time.Hour
)

// Config configures an [Authority].
type Config struct {
	// Secret is the signing key, SecretSize bytes.
	Secret []byte
	// SecondSecret, if not nil, also verifies tokens. It lets instances replace the secret one after the other.
	SecondSecret []byte
	// Issuer and Audience are the required iss and aud claims. Minted tokens carry both.
	Issuer, Audience string
	// Leeway is the clock difference tolerated in exp, nbf and iat, 0 to 5 min.
	Leeway time.Duration
	// CacheSize is the number of verified tokens remembered, at least 1.
	CacheSize int
	// TextUsers is true if the user ids in tokens are text rather than integers; see [Identity].
	TextUsers bool
}

// Default returns the default configuration for a secret.
func Default(secret []byte) Config {
	return Config{Secret: secret, Issuer: "likectl", Audience: "likectl", Leeway: 30 * time.Second, CacheSize: 50_000}
}

// Identity is the caller named by a verified token.
type Identity struct {
	User  likes.UserID
	Scope Scope
	// Name is the user's text id, and is set only with Config.TextUsers. In that case
	// User is a temporary number from [ids.Handle], not the user's key in the database.
	Name string
}

// Authority mints and verifies tokens. It is safe for concurrent use.
type Authority struct {
	cfg    Config
	secret *key
	parser *jwt.Parser
	now    func() time.Time

	state atomic.Pointer[state]
	keys  *keeper // nil unless created by Open
}

// state holds the current verification keys and a cache of the tokens that they have verified. When a key is removed,
// the keys and the cache are replaced together. A concurrent Verify call may still accept a token with the removed key,
// but it adds that token only to the discarded cache.
type state struct {
	ring  ring
	cache *cache
}

// New returns an authority that uses only the secret. It returns ErrInvalid for a bad configuration.
func New(cfg Config) (*Authority, error) {
	switch {
	case len(cfg.Secret) != SecretSize:
		return nil, likes.Errorf(likes.ErrInvalid, "secret has %d bytes, want %d", len(cfg.Secret), SecretSize)
	case cfg.SecondSecret != nil && len(cfg.SecondSecret) != SecretSize:
		return nil, likes.Errorf(likes.ErrInvalid, "second secret has %d bytes, want %d", len(cfg.SecondSecret), SecretSize)
	case cfg.Issuer == "":
		return nil, likes.Errorf(likes.ErrInvalid, "issuer is empty")
	case cfg.Audience == "":
		return nil, likes.Errorf(likes.ErrInvalid, "audience is empty")
	case cfg.Leeway < 0 || cfg.Leeway > maxLeeway:
		return nil, likes.Errorf(likes.ErrInvalid, "leeway %v, want 0 to %v", cfg.Leeway, maxLeeway)
	case cfg.CacheSize < 1:
		return nil, likes.Errorf(likes.ErrInvalid, "cache size %d, want at least 1", cfg.CacheSize)
	}
	cfg.Secret = slices.Clone(cfg.Secret)
	a := &Authority{cfg: cfg, now: time.Now}
	a.parser = jwt.NewParser(
		// Reject unknown algorithms early. ring.find checks later that the algorithm matches the key.
		jwt.WithValidMethods(algorithms),
		// The cache is keyed by the token's text, so allow only one encoding.
		jwt.WithStrictDecoding(),
		// The key's policy validates the claims.
		jwt.WithoutClaimsValidation(),
	)
	p := a.policy(&Source{Issuer: cfg.Issuer, Audience: cfg.Audience, Scopes: scopes[:], ScopeClaim: "scope", AllowGuests: true})
	p.exact = true
	a.secret = &key{method: jwt.SigningMethodHS256, verify: cfg.Secret, policy: p}
	if cfg.SecondSecret != nil {
		a.secret.verify = jwt.VerificationKeySet{Keys: []jwt.VerificationKey{cfg.Secret, slices.Clone(cfg.SecondSecret)}}
	}
	a.state.Store(&state{newRing(nil, []*key{a.secret}), newCache(cfg.CacheSize)}) // one key cannot have a duplicate id
	return a, nil
}

func (a *Authority) policy(s *Source) *policy {
	p := newPolicy(s, a.cfg.Leeway, func() time.Time { return a.now() })
	p.textUsers = a.cfg.TextUsers
	return p
}

// Token errors. Their messages reveal nothing about the key, so clients may see them.
var (
	// ErrExpired means that the token has expired and the client needs a new one.
	ErrExpired = errors.New("token has expired")
	// ErrToken means that the token is malformed, forged or meant for another service.
	ErrToken = errors.New("token is not valid")
)

// Verify returns the identity in a token. It fails with ErrExpired or ErrToken. A cached token costs one lookup and no
// allocation. If the token's signing key is unknown, Verify may wait briefly while the issuer's keys are reloaded.
func (a *Authority) Verify(token string) (Identity, error) {
	s := a.state.Load()
	if id, ok := s.cache.get(token, a.now().UnixNano()); ok {
		return id, nil
	}
	if len(token) > maxRead {
		return Identity{}, fmt.Errorf("%w: it has %d bytes, at most %d are read", ErrToken, len(token), maxRead)
	}
	if strings.ContainsAny(token, "\r\n") {
		// Base64 decoders skip line breaks. Without this check, many different strings would pass as the same token.
		return Identity{}, ErrToken
	}
	issuer, id, err := a.verify(s, token)
	if errors.Is(err, errNoKey) && a.keys != nil && a.keys.await(issuer) {
		_, id, err = a.verify(a.state.Load(), token)
	}
	if errors.Is(err, errNoKey) && a.keys != nil {
		return Identity{}, a.keys.missingKey(issuer)
	}
	if err != nil {
		return Identity{}, reason(err)
	}
	return id, nil
}

// verify checks an uncached token. It returns the claimed issuer even if
// verification fails.
func (a *Authority) verify(s *state, token string) (issuer string, id Identity, err error) {
	var c claims
	if parsed, err := a.parser.ParseWithClaims(token, &c, s.ring.find); err != nil {
		return c.iss, Identity{}, cmp.Or(formError(token, parsed), err)
	}
	id, err = c.key.policy.identity(&c)
	if err != nil {
		return c.iss, Identity{}, err
	}
	if len(token) <= MaxToken {
		s.cache.put(token, id, c.exp.Add(a.cfg.Leeway).UnixNano())
	}
	return c.iss, id, nil
}

// Mint returns a token for the user that is valid for ttl from now, or
// ErrInvalid for a user, scope or ttl out of range.
func (a *Authority) Mint(user likes.UserID, scope Scope, ttl time.Duration) (string, error) {
	if err := likes.CheckUser(user); err != nil {
		return "", err
	}
	return a.MintText(strconv.FormatInt(int64(user), 10), scope, ttl)
}

// MintText is [Authority.Mint] for a user with a text id.
func (a *Authority) MintText(user string, scope Scope, ttl time.Duration) (string, error) {
	if err := ids.Check(user); err != nil {
		return "", err
	}
	if _, err := ParseScope(scope.String()); err != nil {
		return "", err
	}
	if ttl < time.Second || ttl > MaxTTL {
		return "", likes.Errorf(likes.ErrInvalid, "ttl %v, want 1s to %v", ttl, MaxTTL)
	}
	now := a.now()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, minted{
		Scope: scope.String(),
		RegisteredClaims: jwt.RegisteredClaims{
			Issuer:    a.cfg.Issuer,
			Audience:  jwt.ClaimStrings{a.cfg.Audience},
			Subject:   user,
			IssuedAt:  jwt.NewNumericDate(now),
			ExpiresAt: jwt.NewNumericDate(now.Add(ttl)),
		},
	}).SignedString(a.cfg.Secret)
	if err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	return token, nil
}

// minted holds the claims of a token that likectl issues.
type minted struct {
	Scope string `json:"scope"`
	jwt.RegisteredClaims
}
