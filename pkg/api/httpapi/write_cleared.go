package httpapi

import (
	"context"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
)

// writerFor returns the writer for a request's mutations. For a single reaction of an exclusive group, that writer also
// records the versions of the reactions that it clears. Without them, a read could count both votes.
func (c *call) writerFor(ms []likes.Mutation) *writerules.Writer {
	shared := c.api.cfg.Writer
	if len(ms) > 1 || ms[0].Op != likes.Set || len(shared.Groups[ms[0].Edge.Counter]) == 0 {
		return shared
	}
	writer := *shared
	writer.Next = func(ctx context.Context, all []likes.Mutation) []likes.Result {
		results := shared.Next(ctx, all)
		for i, r := range results {
			mayHaveChanged := r.Outcome == likes.Changed || r.Logged
			if all[i].Op == likes.Clear && r.Err == nil && mayHaveChanged {
				c.cleared = append(c.cleared, r.Version)
			}
		}
		return results
	}
	return &writer
}

// addClearedVersions adds the tokens of the reactions that the request has cleared to the response.
func (c *call) addClearedVersions() {
	if len(c.cleared) == 0 {
		return
	}
	tokens := make([]string, 0, len(c.cleared))
	for _, v := range c.cleared {
		if token := c.tokenOf(v); token != "" {
			tokens = append(tokens, token)
		}
	}
	c.w.Header()["Like-Cleared-Versions"] = []string{strings.Join(tokens, ", ")}
}
