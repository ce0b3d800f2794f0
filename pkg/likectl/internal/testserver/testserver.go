// Package testserver connects to the service that `likectl test-server` runs.
package testserver

import (
	"context"

	"likectl/pkg/likectl"
)

// Report is the line of JSON that the command prints when the service is ready.
type Report struct {
	URL      string `json:"url"`
	Secret   []byte `json:"secret"`
	Issuer   string `json:"issuer"`
	Audience string `json:"audience"`
}

// Dial returns a client of the service.
func (r Report) Dial(ctx context.Context) (*likectl.Client, error) {
	return likectl.Dial(ctx, r.URL, likectl.Options{Secret: r.Secret, Issuer: r.Issuer, Audience: r.Audience})
}
