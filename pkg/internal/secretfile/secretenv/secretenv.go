// Package secretenv reads the secret that signs tokens from the environment.
package secretenv

import (
	"encoding/base64"
	"encoding/hex"
	"os"
	"strings"

	"likectl/pkg/usage"
)

// Name is the name of the variable.
const Name = "LIKECTL_SECRET"

const size = 32

// Read returns the secret, or nil if the variable is empty. The variable holds 32 bytes in hex or in base64.
func Read() ([]byte, error) {
	text := strings.TrimSpace(os.Getenv(Name))
	if text == "" {
		return nil, nil
	}
	if secret := Parse(text); secret != nil {
		return secret, nil
	}
	return nil, usage.Errorf("%s is not %d bytes in hex or base64; make a new secret with `openssl rand -hex 32`, "+
		"or convert a server's with `base64 < likectl-data/secret`", Name, size)
}

// Parse returns the secret in a text, or nil unless the text is 32 bytes in hex or in base64.
func Parse(text string) []byte {
	text = strings.TrimRight(strings.TrimSpace(text), "=")
	for _, decode := range []func(string) ([]byte, error){hex.DecodeString, base64.RawStdEncoding.DecodeString, base64.RawURLEncoding.DecodeString} {
		if secret, err := decode(text); err == nil && len(secret) == size {
			return secret
		}
	}
	return nil
}
