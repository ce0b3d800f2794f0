package testserver

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"likectl/pkg/config"
)

// defaultFile lets every call of the clients work.
const defaultFile = `
ids: {users: text, items: text}
changes: {enabled: true}
top: {enabled: true}
erase: {api: true}
`

// redisTimeout replaces a default of milliseconds, after which a busy test machine would get stale counts.
const redisTimeout = 2 * time.Second

// configure returns the configuration of a service that keeps all its data in a folder.
func configure(o options, folder string) (config.Config, error) {
	if o.file == "" {
		o.file = filepath.Join(folder, "likectl.yaml")
		if err := os.WriteFile(o.file, []byte(defaultFile), 0o600); err != nil {
			return config.Config{}, err
		}
	}
	defaults := config.Default()
	overrides := map[string]any{
		"embedded": "true", "data": filepath.Join(folder, "data"), "platform_env": "false", "stop_delay": "0s",
		"listen": o.listen, "admin_listen": anyPort, "metrics.listen": "", "roles": strings.Join(defaults.Roles, ","),
	}
	if o.tier != nil {
		overrides["tier"] = strconv.Itoa(*o.tier)
	}
	cfg, err := config.Load(o.file, overrides)
	if err != nil {
		return cfg, err
	}
	// The key embedded alone would keep a Redis that the environment names, or a file without a Postgres.
	embedded := defaults
	embedded.Tier = cfg.Tier
	embedded.Embedded = true
	embedded.Redis.Timeout = redisTimeout
	for _, name := range cfg.RegionNames() {
		embedded.Regions = append(embedded.Regions, config.Region{Name: name})
	}
	cfg = cfg.WithBackends(embedded)
	cfg.HTTP.MinVersionWait = max(cfg.HTTP.MinVersionWait, cfg.HTTP.RequestTimeout/2)
	return cfg, nil
}
