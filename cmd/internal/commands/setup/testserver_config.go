package setup

import (
	"os"
	"path/filepath"
	"regexp"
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
http: {cors: {origins: ["http://localhost", "http://127.0.0.1", "http://localhost:*", "http://127.0.0.1:*", "http://[::1]:*"]}}
`

// redisTimeout replaces a default of milliseconds, after which a busy test machine would get stale counts.
const redisTimeout = 2 * time.Second

// backendVariable matches the entries of the environment that name or tune a real backend.
var backendVariable = regexp.MustCompile(`(?s)^LIKECTL_((POSTGRES|REDIS|KAFKA|CASSANDRA|GLOBAL)_|REGION=|REGIONS=.*postgres)`)

// clientVariable matches the entries with which an application finds its service. Other unknown names may be typos, and are refused.
var clientVariable = regexp.MustCompile(`^LIKECTL_((API|BASE|PUBLIC|INTERNAL|SERVER|SERVICE|ADMIN|TOKEN)_)?(URL|ENDPOINT|HOST|PORT|TOKEN)=`)

// unsetForeignVariables keeps the settings for the developer's own service from failing the validation of an embedded one.
func unsetForeignVariables() {
	for _, entry := range os.Environ() {
		if backendVariable.MatchString(entry) || clientVariable.MatchString(entry) {
			name, _, _ := strings.Cut(entry, "=")
			_ = os.Unsetenv(name) // it cannot fail on Unix
		}
	}
}

// configureTestServer returns the configuration of a service that keeps all its data in a folder.
func configureTestServer(o testServerOptions, folder string) (config.Config, error) {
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
	unsetForeignVariables()
	cfg, err := config.Load(o.file, overrides)
	if err != nil {
		return cfg, err
	}
	// The key embedded alone would keep the backends of a file without a Postgres.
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
