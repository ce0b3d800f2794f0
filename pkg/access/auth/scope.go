package auth

import (
	"strconv"

	"likectl/pkg/likes"
)

// Scope is a token's permission level. A higher scope includes the lower ones.
type Scope uint8

// The scopes.
const (
	// User allows a caller to act only for the user in the token.
	User Scope = iota + 1
	// Service allows a caller to act for any user. Each request specifies the user.
	Service
	// Admin allows everything that Service does, and the administrative endpoints too.
	Admin
)

// scopes lists every scope.
var scopes = [...]Scope{User, Service, Admin}

// String returns the scope's name in the claim.
func (s Scope) String() string {
	switch s {
	case User:
		return "user"
	case Service:
		return "service"
	case Admin:
		return "admin"
	default:
		return "scope " + strconv.Itoa(int(s))
	}
}

// ParseScope returns the scope of that name, or ErrInvalid.
func ParseScope(name string) (Scope, error) {
	for _, s := range scopes {
		if s.String() == name {
			return s, nil
		}
	}
	return 0, likes.Errorf(likes.ErrInvalid, "scope %.40q is unknown, want user, service or admin", name)
}
