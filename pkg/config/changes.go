package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/go-viper/mapstructure/v2"

	"likectl/pkg/access/httpcall"
	"likectl/pkg/changes"
	"likectl/pkg/config/defaults"
	"likectl/pkg/likes"
)

// Changes configures the change feed.
type Changes struct {
	Enabled   bool          `mapstructure:"enabled" is:"schema" doc:"record likes and unlikes for GET /v1/changes and for webhooks"`
	Retention time.Duration `mapstructure:"retention" is:"schema" doc:"how long a change is kept; a consumer that is further behind has to start over"`

	Webhooks       []Webhook     `mapstructure:"webhooks" is:"local" doc:"URLs that receive the changes"`
	WebhookBatch   int           `mapstructure:"webhook_batch" is:"local" doc:"changes in one message, up to 1000"`
	WebhookTimeout time.Duration `mapstructure:"webhook_timeout" is:"local" doc:"time for a receiver to respond"`
}

// Webhook configures a URL to which the change feed is sent.
type Webhook struct {
	URL        string `mapstructure:"url" doc:"https, or http on this machine"`
	SecretFile string `mapstructure:"secret_file" doc:"file with the signing secret: whsec_ and 24 to 64 bytes in base64"`

	Counters    NameList `mapstructure:"counters" doc:"send only the changes of these counters or groups; empty: all"`
	Causes      NameList `mapstructure:"causes" doc:"send only changes with these causes: request, import, merge, erasure; empty: all"`
	HeadersFile string   `mapstructure:"headers_file" doc:"file with further request headers, one Name: value on each line"`
	AllowHTTP   bool     `mapstructure:"allow_http" doc:"allow plain http to another machine; changes and headers then travel unencrypted"`
}

// NameList holds names separated by commas. A file may give it as a list. Unlike a slice, it keeps its struct comparable.
type NameList string

// nameLists is the decoding hook that turns a list into a [NameList].
func nameLists(from, to reflect.Type, value any) (any, error) {
	if to != reflect.TypeFor[NameList]() || from.Kind() != reflect.Slice {
		return value, nil
	}
	var names []string
	err := mapstructure.WeakDecode(value, &names)
	if slices.Contains(names, "") {
		err = errors.New("a name is empty")
	}
	return strings.Join(names, ","), err
}

// Filter returns the filter for the changes that the webhook receives.
func (h Webhook) Filter(cs Counters) (*changes.Filter, error) {
	return changes.Selection{Counters: string(h.Counters), Causes: string(h.Causes)}.Parse(cs.Names(), cs.Recorded().Groups())
}

func (h Webhook) checkURL() error {
	err := httpcall.CheckURL(h.URL)
	if rest, plain := strings.CutPrefix(h.URL, "http://"); err != nil && plain {
		if err = httpcall.CheckURL("https://" + rest); err == nil && !h.AllowHTTP {
			return errors.New("want https, except on this machine; in a network that you trust, add allow_http: true")
		}
	}
	return err
}

// Top configures the lists of the most liked and the trending items.
type Top struct {
	Enabled       bool `mapstructure:"enabled" is:"schema" doc:"keep the most liked and the trending items for GET /v1/top"`
	PrivateOwners bool `mapstructure:"private_owners" is:"local" doc:"only services and the owner may ask for an owner's list, which shows who owns its items"`
}

func defaultChanges() Changes {
	return Changes{Retention: defaults.ChangeRetention, Webhooks: []Webhook{}, WebhookBatch: 100, WebhookTimeout: 15 * time.Second}
}

func (c Changes) check(check func(ok bool, key, want string), counters Counters) {
	check(c.Enabled || len(c.Webhooks) == 0, "changes.webhooks", "needs changes.enabled: true")
	check(c.WebhookBatch <= likes.MaxPage, "changes.webhook_batch", fmt.Sprintf("want at most %d", likes.MaxPage))
	for i, h := range c.Webhooks {
		key := fmt.Sprintf("changes.webhooks[%d].", i)
		if err := h.checkURL(); err != nil {
			check(false, key+"url", err.Error())
		}
		check(!slices.ContainsFunc(c.Webhooks[:i], func(o Webhook) bool { return o.URL == h.URL }), key+"url", "is listed twice")
		check(h.SecretFile != "", key+"secret_file", "is missing")
		if _, err := h.Filter(counters); err != nil {
			check(false, strings.TrimSuffix(key, "."), err.Error())
		}
	}
}
