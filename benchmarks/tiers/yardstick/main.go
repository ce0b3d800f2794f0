// Command yardstick answers GET /v1/reactions, POST /v1/like and PUT /v1/items without likectl, for comparison.
//
// It is what a team would write: net/http, a JWT and one statement per request.
//
//	yardstick ADDRESS SECRET_FILE DSN
package main

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"likectl/benchmarks/harness/process"
)

type likeRequest struct {
	Item string `json:"item_id"`
}

type itemRequest struct {
	Item       string `json:"item_id"`
	Owner      string `json:"owner_id"`
	Visibility string `json:"visibility"`
}

type likeResponse struct {
	Status string `json:"status"`
	Count  int32  `json:"count"`
}

// signingKey verifies tokens.
type signingKey []byte

// user returns the subject of the token in an Authorization header.
func (k signingKey) user(authorization string) (string, error) {
	token, err := jwt.ParseWithClaims(strings.TrimPrefix(authorization, "Bearer "), &jwt.RegisteredClaims{},
		func(*jwt.Token) (any, error) { return []byte(k), nil })
	if err != nil {
		return "", err
	}
	return token.Claims.GetSubject()
}

func main() {
	process.Main("yardstick", func(ctx context.Context) error {
		if len(os.Args) != 4 {
			return errors.New("want an address, the secret's file and a DSN")
		}
		key, err := os.ReadFile(os.Args[2])
		if err != nil {
			return err
		}
		return serveSQL(ctx, os.Args[1], key, os.Args[3])
	})
}
