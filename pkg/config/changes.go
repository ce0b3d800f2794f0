package config

import (
	"fmt"
	"slices"
	"time"

	"likectl/pkg/internal/defaults"
	"likectl/pkg/likes"
	"likectl/pkg/outside"
)

// Changes configures the change feed.
type Changes struct {
	Enabled   bool          `mapstructure:"enabled" doc:"record likes and unlikes for GET /v1/changes and for webhooks"`
	Retention time.Duration `mapstructure:"retention" doc:"how long a change is kept; a consumer that is further behind has to start over"`

	Webhooks       []Webhook     `mapstructure:"webhooks" doc:"URLs that receive all changes"`
	WebhookBatch   int           `mapstructure:"webhook_batch" doc:"changes in one message, up to 1000"`
	WebhookTimeout time.Duration `mapstructure:"webhook_timeout" doc:"time for a receiver to respond"`
}

// Webhook configures a URL to which the change feed is sent.
type Webhook struct {
	URL        string `mapstructure:"url" doc:"https, or http on this machine"`
	SecretFile string `mapstructure:"secret_file" doc:"file with the signing secret: whsec_ and 24 to 64 bytes in base64"`
}

// Top configures the lists of the most liked and the trending items.
type Top struct {
	Enabled bool `mapstructure:"enabled" doc:"keep the most liked and the trending items for GET /v1/top"`
}

func defaultChanges() Changes {
	return Changes{Retention: defaults.ChangeRetention, Webhooks: []Webhook{}, WebhookBatch: 100, WebhookTimeout: 15 * time.Second}
}

func (c Changes) check(check func(ok bool, key, want string)) {
	check(c.Enabled || len(c.Webhooks) == 0, "changes.webhooks", "needs changes.enabled: true")
	check(c.WebhookBatch <= likes.MaxPage, "changes.webhook_batch", fmt.Sprintf("want at most %d", likes.MaxPage))
	for i, h := range c.Webhooks {
		key := fmt.Sprintf("changes.webhooks[%d].", i)
		if err := outside.CheckURL(h.URL); err != nil {
			check(false, key+"url", err.Error())
		}
		check(!slices.ContainsFunc(c.Webhooks[:i], func(o Webhook) bool { return o.URL == h.URL }), key+"url", "is listed twice")
		check(h.SecretFile != "", key+"secret_file", "is missing")
	}
}
