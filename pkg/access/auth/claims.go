package auth

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/golang-jwt/jwt/v5"
)

// claims holds a token's raw claims. They are untrusted until the token's signature has been verified.
type claims struct {
	members       map[string]jsontext.Value
	iss           string
	aud           []string
	exp, nbf, iat *jwt.NumericDate

	// key is the verification key that [ring.find] chose for the token.
	key *key
}

var _ jwt.Claims = (*claims)(nil)

// UnmarshalJSON reads the claims strictly.
func (c *claims) UnmarshalJSON(b []byte) (err error) {
	if c.members, err = object(b); err != nil {
		return err
	}
	if err := c.readRegistered(); err != nil {
		return malformedClaimError{err}
	}
	return nil
}

// malformedClaimError names a claim of the wrong form. It depends on the token alone, so any client may see it.
type malformedClaimError struct{ error }

func (c *claims) readRegistered() (err error) {
	if c.iss, err = text(c.members, "iss"); err != nil {
		return err
	}
	if c.aud, err = texts(c.members, "aud"); err != nil {
		return err
	}
	for name, at := range map[string]**jwt.NumericDate{"exp": &c.exp, "nbf": &c.nbf, "iat": &c.iat} {
		if *at, err = date(c.members, name); err != nil {
			return err
		}
	}
	return nil
}

// maxDate is the end of the year 9999 in Unix seconds. Later times overflow in some programming languages.
const maxDate = 253402300799

// date parses the named claim as a time in Unix seconds. It returns nil if the claim is missing.
func date(members map[string]jsontext.Value, name string) (*jwt.NumericDate, error) {
	raw, ok := members[name]
	if !ok {
		return nil, nil //nolint:nilnil // jwt.Claims represents a missing claim as nil
	}
	seconds, err := strconv.ParseFloat(string(raw), 64)
	if err != nil || math.Abs(seconds) > maxDate {
		return nil, fmt.Errorf("%s is not a time in Unix seconds", name)
	}
	whole, part := math.Modf(seconds)
	return jwt.NewNumericDate(time.Unix(int64(whole), int64(part*1e9))), nil
}

// GetExpirationTime returns exp.
func (c *claims) GetExpirationTime() (*jwt.NumericDate, error) { return c.exp, nil }

// GetNotBefore returns nbf.
func (c *claims) GetNotBefore() (*jwt.NumericDate, error) { return c.nbf, nil }

// GetIssuedAt returns iat.
func (c *claims) GetIssuedAt() (*jwt.NumericDate, error) { return c.iat, nil }

// GetAudience returns aud.
func (c *claims) GetAudience() (jwt.ClaimStrings, error) { return c.aud, nil }

// GetIssuer returns iss.
func (c *claims) GetIssuer() (string, error) { return c.iss, nil }

// GetSubject returns "", because the key's policy decides which claim names the user.
func (c *claims) GetSubject() (string, error) { return "", nil }
