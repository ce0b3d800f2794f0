package auth

import (
	"errors"
	"fmt"
	"strings"
)

// ErrNoToken says that the request carries no bearer token.
var ErrNoToken = errors.New("no bearer token: send the header Authorization: Bearer TOKEN")

// Bearer returns the token of a request's Authorization headers (RFC 6750, 2.1). The scheme is
// matched in any case (RFC 9110, 11.1). Proxies add credentials of their own, repeat the header
// and join its lines with commas, so other schemes are ignored. Two different tokens are
// refused: a proxy and this server could each believe another one.
func Bearer(headers []string) (string, error) {
	found := ""
	for _, line := range headers {
		for credentials := range strings.SplitSeq(line, ",") {
			scheme, token, _ := strings.Cut(strings.TrimSpace(credentials), " ")
			switch token = strings.TrimSpace(token); {
			case !strings.EqualFold(scheme, "Bearer"):
			case token == "", token == "null", token == "undefined": // what scripts send for a visitor who is not signed in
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
