package auth

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func TestRead(t *testing.T) {
	secret := bytes.Repeat([]byte{0xfb}, size)
	digits := hex.EncodeToString(secret)
	for _, text := range []string{digits, strings.ToUpper(digits), base64.StdEncoding.EncodeToString(secret) + "\n", base64.RawURLEncoding.EncodeToString(secret)} {
		t.Setenv(SecretVariable, text)
		got, err := SecretFromEnv()
		require.NoError(t, err, text)
		require.Equal(t, secret, got)
	}
	for _, text := range []string{"hunter2", digits[:32], digits[2:], digits + "fb", "/data/secret"} {
		t.Setenv(SecretVariable, text)
		_, err := SecretFromEnv()
		require.ErrorIs(t, err, likes.ErrInvalid, text)
		require.NotContains(t, err.Error(), " "+text)
	}
	t.Setenv(SecretVariable, "")
	got, err := SecretFromEnv()
	require.NoError(t, err)
	require.Nil(t, got)
}
