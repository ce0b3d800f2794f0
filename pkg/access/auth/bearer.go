package auth

import (
	"errors"
	"fmt"
	"strings"
)

// ErrNoToken says that the request carries no bearer token.
var ErrNoToken = errors.New("no bearer token: send the header Authorization: Bearer TOKEN")

// Bearer returns the bearer token in a request's Authorization headers (RFC 6750, 2.1). The
// scheme is case-insensitive (RFC 9110, 11.1). Other schemes are ignored, because a proxy may
// add its own credentials, either in a second header or after a comma. A request with two
// different tokens is rejected, since a proxy and this server could each pick a different one.
func Bearer(headers []string) (string, error) {
	found := ""
	for _, line := range headers {
		for credentials := range strings.SplitSeq(line, ",") {
			scheme, token, _ := strings.Cut(strings.TrimSpace(credentials), " ")
			switch token = strings.TrimSpace(token); {
			case !strings.EqualFold(scheme, "Bearer"):
			case token == "", token == "null", token == "undefined": // JavaScript clients send these for a signed-out visitor
			case strings.ContainsAny(token, " \t"):
				return "", fmt.Errorf("%w: it must be one token without blanks", ErrToken)
			case found != "" && token != found:
				return "", fmt.Errorf("%w: the Authorization headers hold different tokens", ErrToken)
			default:
				found = token
			}
		}
	}
	if found == "" {
		return "", ErrNoToken
	}
	return found, nil
}
