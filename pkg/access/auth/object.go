package auth

import (
	"errors"
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// object parses a JSON object. Member names are case-sensitive and must be unique (RFC 7519, 4; RFC 7515, 4).
// Otherwise an attacker could craft a token in which likectl and another parser see different users.
func object(b []byte) (members map[string]jsontext.Value, err error) {
	if err := json.Unmarshal(b, &members, jsontext.AllowInvalidUTF8(true)); err != nil {
		return nil, fmt.Errorf("it is not a JSON object with distinct members: %.200v", err) //nolint:errorlint // it may quote a long name
	}
	if members == nil {
		return nil, errors.New("it is not a JSON object")
	}
	return members, nil
}

// findClaim follows a dotted path through nested objects. It returns the object that
// contains the claim, and the claim's name within that object. A name may itself
// contain dots, as in the path https://hasura.io/jwt/claims.x-hasura-user-id.
func findClaim(members map[string]jsontext.Value, path string) (map[string]jsontext.Value, string) {
	if _, ok := members[path]; ok {
		return members, path
	}
	for i := len(path) - 1; i > 0; i-- {
		if raw, ok := members[path[:i]]; ok && path[i] == '.' {
			inner, _ := object(raw) // nil if it is not an object
			return findClaim(inner, path[i+1:])
		}
	}
	return nil, path
}

// text returns the value of the named member, which must be a string. It returns "" if the member is missing.
func text(members map[string]jsontext.Value, name string) (string, error) {
	raw, ok := members[name]
	if !ok {
		return "", nil
	}
	var s *string
	if err := json.Unmarshal(raw, &s); err != nil || s == nil {
		return "", fmt.Errorf("%s is not a string", name)
	}
	return *s, nil
}

// texts returns the values of the named member, which must be a string or a list of strings.
func texts(members map[string]jsontext.Value, name string) ([]string, error) {
	raw, ok := members[name]
	if !ok {
		return nil, nil
	}
	if raw[0] != '[' {
		one, err := text(members, name)
		return []string{one}, err
	}
	var list []*string
	if err := json.Unmarshal(raw, &list); err != nil {
		return nil, fmt.Errorf("%s is not a list of strings", name)
	}
	values := make([]string, len(list))
	for i, s := range list {
		if s == nil {
			return nil, fmt.Errorf("%s is not a list of strings", name)
		}
		values[i] = *s
	}
	return values, nil
}
