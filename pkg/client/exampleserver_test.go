package client_test

import (
	"errors"
	"log/slog"
	"net/http/httptest"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/api/versiontoken"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/memory"
)

// exampleServer is the API over a service in memory, and a token of a user.
func exampleServer(user likes.UserID) (*httptest.Server, string) {
	secret, log := make([]byte, auth.SecretSize), slog.New(slog.DiscardHandler)
	authority, err1 := auth.New(auth.Default(secret))
	versions, err2 := versiontoken.New(secret)
	api, err3 := httpapi.New(httpapi.Config{
		Service: memory.New(), Auth: authority, Versions: versions, Types: likes.DefaultItemTypes(),
		Health: httpapi.NewHealth(log, nil), Limits: httpapi.DefaultLimits(), Logger: log,
	})
	token, err4 := authority.Mint(user, auth.User, time.Hour)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		panic(err)
	}
	return httptest.NewServer(api), token
}
