package auth

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// policy holds the rules for the claims in tokens signed with a given key. It is
// immutable, so several keys can share it.
type policy struct {
	issuer string
	times  *jwt.Validator // validates exp, nbf, iat, iss and aud
	now    func() time.Time
	// user is the name of the claim that holds the user id.
	user string
	// audienceClaim is the name of the claim that must contain the audience. If the
	// name is empty, the jwt.Validator checks the aud claim instead.
	audienceClaim string
	audiences     []string
	required      []requirement
	allowGuests   bool
	// scope names the claim that holds the scopes. If it is empty, every token gets grants[0].
	scope string
	// names translates each value of the scope claim to a Scope.
	names map[string]Scope
	// grants holds the scopes that a token signed with this key may have.
	grants []Scope
	// exact is true for likectl's own tokens. Their scope claim must be a single scope name, and their
	// user id must be a string.
	exact bool
	// textUsers is true if user ids are text rather than integers.
	textUsers bool
}

// newPolicy returns the policy of a source.
func newPolicy(s *Source, leeway time.Duration, now func() time.Time) *policy {
	p := &policy{
		issuer: s.Issuer, now: now, user: s.UserClaim, scope: s.ScopeClaim,
		names: make(map[string]Scope), grants: slices.Clone(s.Scopes),
		audiences: s.audiences(), audienceClaim: s.AudienceClaim, allowGuests: s.AllowGuests,
	}
	for _, text := range s.RequiredClaims {
		r, _ := parseRequirement(text) // Source.Check reports mistakes
		p.required = append(p.required, r)
	}
	checks := []jwt.ParserOption{
		jwt.WithIssuer(s.Issuer), jwt.WithLeeway(leeway), jwt.WithExpirationRequired(), jwt.WithIssuedAt(), jwt.WithTimeFunc(now),
	}
	if p.audienceClaim == "" {
		checks = append(checks, jwt.WithAudience(p.audiences...))
	}
	p.times = jwt.NewValidator(checks...)
	if p.user == "" {
		p.user = "sub"
	}
	for _, scope := range scopes {
		name := s.ScopeValues[scope]
		if name == "" {
			name = scope.String()
		}
		p.names[name] = scope
	}
	return p
}

// identity validates a token's claims, and returns its user and scope. The signature must already have been verified.
func (p *policy) identity(c *claims) (Identity, error) {
	if err := p.times.Validate(c); err != nil {
		return Identity{}, err
	}
	if c.exp.Sub(p.now()) > MaxTTL+maxLeeway {
		return Identity{}, fmt.Errorf("%w: its exp is more than ten years ahead", ErrToken)
	}
	if p.audienceClaim != "" {
		named, err := texts(findClaim(c.members, p.audienceClaim))
		if err != nil || !slices.ContainsFunc(named, func(a string) bool { return slices.Contains(p.audiences, a) }) {
			return Identity{}, fmt.Errorf("%w: its %s is another audience", ErrToken, p.audienceClaim)
		}
	}
	for _, r := range p.required {
		if !r.metBy(c) {
			return Identity{}, fmt.Errorf("%w: its %s is missing, or has a value that this server does not accept", ErrToken, r.claim)
		}
	}
	if !p.allowGuests && isGuest(c) {
		return Identity{}, fmt.Errorf("%w: it belongs to an anonymous session; sign in, or set allow_guests in its entry of auth.keys", ErrToken)
	}

	members, member := findClaim(c.members, p.user)
	if members[member] == nil {
		return Identity{}, fmt.Errorf("%w: it lacks the claim %s, which names the user", ErrToken, p.user)
	}
	name, err := text(members, member)
	if err != nil && !p.exact && members[member][0] >= '0' && members[member][0] <= '9' {
		name, err = string(members[member]), nil // keep the digits as text, because a float64 would round a large id
	}
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrToken, err)
	}
	id, err := p.userOf(name)
	if err != nil {
		// Do not wrap err. It is an ErrInvalid, which would blame the request instead of the token.
		return Identity{}, fmt.Errorf("%w: %s: %s", ErrToken, p.user, err.Error())
	}

	if id.Scope, err = p.scopeOf(c); err != nil {
		return Identity{}, fmt.Errorf("%w: %s", ErrToken, err.Error())
	}
	return id, nil
}

func (p *policy) userOf(name string) (Identity, error) {
	if p.textUsers {
		return Identity{User: likes.UserID(ids.Handle(name)), Name: name}, ids.Check(name)
	}
	user, err := ids.ParseInteger(ids.Users, name)
	return Identity{User: likes.UserID(user)}, err
}

// scopeOf returns the token's scope. It ignores scopes that the key may not grant, and rejects a token with two that
// it may.
func (p *policy) scopeOf(c *claims) (Scope, error) {
	if p.scope == "" {
		return p.grants[0], nil
	}
	if p.exact {
		name, err := text(c.members, p.scope)
		if err != nil {
			return 0, err
		}
		return ParseScope(name)
	}
	values, err := texts(findClaim(c.members, p.scope))
	if err != nil {
		return 0, err
	}
	var found Scope
	for name := range strings.FieldsSeq(strings.Join(values, " ")) {
		switch s := p.names[name]; {
		case !slices.Contains(p.grants, s):
		case found != 0 && found != s:
			return 0, fmt.Errorf("%s names both %v and %v", p.scope, found, s)
		default:
			found = s
		}
	}
	if found == 0 {
		return 0, fmt.Errorf("%s names no scope of this service that its key may give", p.scope)
	}
	return found, nil
}
