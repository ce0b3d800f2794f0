package auth

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// object parses a JSON object. Member names are case-sensitive and must be unique (RFC 7519, 4; RFC 7515, 4).
// json.Unmarshal is not strict enough: it accepts duplicates and reads "Sub" as "sub". An attacker could then craft a
// token in which likectl and another parser see different users.
func object(b []byte) (map[string]json.RawMessage, error) {
	d := json.NewDecoder(bytes.NewReader(b))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return nil, errors.New("it is not a JSON object")
	}
	members := make(map[string]json.RawMessage)
	for d.More() {
		token, err := d.Token()
		if err != nil {
			return nil, fmt.Errorf("it is not a JSON object: %w", err)
		}
		name, _ := token.(string) // the decoder guarantees a string here
		if _, twice := members[name]; twice {
			return nil, fmt.Errorf("it has the member %.40q twice", name)
		}
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return nil, fmt.Errorf("member %.40q: %w", name, err)
		}
		members[name] = value
	}
	if _, err := d.Token(); err != nil { // the closing brace
		return nil, fmt.Errorf("it is not a JSON object: %w", err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("something follows the JSON object")
	}
	return members, nil
}

// findClaim follows a dotted path through nested objects. It returns the object that
// contains the claim, and the claim's name within that object. A name may itself
// contain dots, as in the path https://hasura.io/jwt/claims.x-hasura-user-id.
func findClaim(members map[string]json.RawMessage, path string) (map[string]json.RawMessage, string) {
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
func text(members map[string]json.RawMessage, name string) (string, error) {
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
func texts(members map[string]json.RawMessage, name string) ([]string, error) {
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
