package auth

import (
	"encoding/base64"
	"encoding/hex"
	"os"
	"strings"

	"likectl/pkg/base/usageerr"
)

// SecretVariable is the name of the variable.
const SecretVariable = "LIKECTL_SECRET"

const size = 32

// SecretFromEnv returns the secret, or nil if the variable is empty. The variable holds 32 bytes in hex or in base64.
func SecretFromEnv() ([]byte, error) {
	text := strings.TrimSpace(os.Getenv(SecretVariable))
	if text == "" {
		return nil, nil
	}
	if secret := ParseSecret(text); secret != nil {
		return secret, nil
	}
	return nil, usageerr.Errorf("%s is not %d bytes in hex or base64; make a new secret with `openssl rand -hex 32`, "+
		"or convert a server's with `base64 < likectl-data/secret`", SecretVariable, size)
}

// ParseSecret returns the secret in a text, or nil unless the text is 32 bytes in hex or in base64.
func ParseSecret(text string) []byte {
	text = strings.TrimRight(strings.TrimSpace(text), "=")
	for _, decode := range []func(string) ([]byte, error){hex.DecodeString, base64.RawStdEncoding.DecodeString, base64.RawURLEncoding.DecodeString} {
		if secret, err := decode(text); err == nil && len(secret) == size {
			return secret
		}
	}
	return nil
}
