// Command yardstick answers GET /v1/reactions, POST /v1/like and PUT /v1/items without likectl, for comparison.
//
//	yardstick sql    ADDRESS SECRET_FILE DSN      a team's own service: net/http, a JWT and one statement per request
//	yardstick memory ADDRESS SECRET_FILE FOLDER   the upper limit: it reads the folder's CSV files and stores nothing
package main

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"likectl/benchmarks/process"
)

var counters = [...]string{"likes", "heart", "up", "down"}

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
		servers := map[string]func(ctx context.Context, address string, key signingKey, source string) error{"sql": serveSQL, "memory": serveMemory}
		if len(os.Args) != 5 || servers[os.Args[1]] == nil {
			return errors.New("want sql or memory, an address, the secret's file, and a DSN or a folder")
		}
		key, err := os.ReadFile(os.Args[3])
		if err != nil {
			return err
		}
		return servers[os.Args[1]](ctx, os.Args[2], key, os.Args[4])
	})
}
