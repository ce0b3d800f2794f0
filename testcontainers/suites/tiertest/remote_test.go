package tiertest_test

import (
	"testing"

	"likectl/pkg/access/auth"
	"likectl/testcontainers/suites/tiertest"
)

// The reference model passes the same suite through the API and pkg/client, with service and user tokens.

func TestRemoteConformance(t *testing.T) {
	for name, scope := range map[string]auth.Scope{"service": auth.Service, "users": auth.User} {
		t.Run(name, func(t *testing.T) { tiertest.Run(t, tiertest.Remote(oracle(), scope)) })
	}
}

func TestRemoteMetamorphic(t *testing.T) {
	for name, scope := range map[string]auth.Scope{"service": auth.Service, "users": auth.User} {
		t.Run(name, func(t *testing.T) { tiertest.Metamorphic(t, tiertest.Remote(oracle(), scope)) })
	}
}
