package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"likectl/benchmarks/workload"
	"likectl/pkg/likes"
)

// maxSignedIn limits the number of signed-in users. That many tokens take about 300 MB.
const maxSignedIn = 1_000_000

// Naming returns the scheme for the run's user and item ids. They do not collide with real ids, so a run changes no
// real user's likes, and no real item's counts unless c.ItemIDs names it.
func (c *Config) Naming() workload.Naming {
	return workload.Naming{Text: c.IDs.Text, OwnUsers: true, OwnItems: true, Ownerless: !c.Product, ItemIDs: c.ItemIDs}
}

// Writes reports whether the run adds likes.
func (c *Config) Writes() bool {
	return c.Preload > 0 || c.Mix.Weights[workload.Write]+c.Mix.Weights[workload.Batch] > 0
}

// loadCatalog stores the items, blocks and follows that [Config.Product] needs.
func (c *Config) loadCatalog(ctx context.Context) error {
	var done int64
	for _, kind := range workload.CatalogKinds {
		var ops []map[string]string
		for row := range c.Population.Catalog(kind, c.Naming(), c.ItemType) {
			if ops = append(ops, row); len(ops) < likes.MaxApply {
				continue
			}
			if err := c.postBatch(ctx, kind, ops); err != nil {
				return err
			}
			ops, done = nil, done+likes.MaxApply
			c.progress(done, 0)
		}
		if err := c.postBatch(ctx, kind, ops); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) postBatch(ctx context.Context, kind string, ops []map[string]string) error {
	if len(ops) == 0 {
		return nil
	}
	if err := c.post(ctx, kind+":batch", map[string]any{"ops": ops}, &struct{}{}); err != nil {
		return fmt.Errorf("store %s: %w", kind, err)
	}
	return nil
}

// post calls a route below /v1 with the service token.
func (c *Config) post(ctx context.Context, route string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL.JoinPath("v1", route).String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Close, req.Header = true, http.Header{"Authorization": {"Bearer " + c.Token}, "Content-Type": {"application/json"}}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1000))
		return fmt.Errorf("%s: %s", resp.Status, text)
	}
	return json.NewDecoder(resp.Body).Decode(response)
}
