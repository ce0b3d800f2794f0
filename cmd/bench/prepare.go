package bench

import (
	"context"
	"fmt"
	"io"
	"time"

	"likectl/benchmarks/bench"
	"likectl/cmd/app"
	"likectl/migrate/installation"
	"likectl/pkg/auth"
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// prepare copies the server's id settings into c, and creates the API tokens for the run. It prints a warning if the
// run will write to a store that already has likes.
func prepare(ctx context.Context, errOut io.Writer, c *bench.Config, cfg config.Config, admin *app.Service, ttl time.Duration) (err error) {
	c.IDs = admin.IDs
	tokens, err := installation.Minter(cfg)
	if err != nil {
		return err
	}
	c.Token, err = tokens.Mint(1, auth.Service, ttl)
	if c.Product {
		c.UserTokens = make([]string, 1+c.Population.Users)
	}
	for user := 1; user < len(c.UserTokens) && err == nil; user++ {
		c.UserTokens[user], err = tokens.MintText(c.Naming().User(int64(user)), auth.User, ttl)
	}
	if err != nil || !c.Writes() {
		return err
	}
	page, err := admin.WalkEdges(ctx, likes.Edge{}, likes.MaxPage)
	if err == nil && len(page.Members) > 0 {
		_, err = fmt.Fprintf(errOut, "the store at %s already has likes; they stay\n"+
			"this run adds test likes by users of its own, from %s on\n",
			c.URL.Host, c.Naming().User(1))
	}
	return err
}
