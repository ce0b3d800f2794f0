package config

import (
	"errors"
	"io/fs"
	"net"
	"os"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/store/datadir"
)

// InPod reports whether this process runs in Kubernetes, where some advice differs.
func InPod() bool { return os.Getenv("KUBERNETES_SERVICE_HOST") != "" }

// platformVariables are the variables that hosting platforms set, and the keys that follow them with platform_env.
var platformVariables = map[string]string{"listen": "PORT", "postgres.dsn": "DATABASE_URL", "redis.addrs": "REDIS_URL"}

// platformValue returns the value of the platform's variable for a key, or "" if the key does not follow it.
func (c Config) platformValue(key string, flags map[string]any) string {
	_, hasFlag := flags[key]
	switch {
	case !c.PlatformEnv, hasFlag:
		return ""
	case key == "listen": // even beside LIKECTL_LISTEN, which the image sets
	case c.Embedded, c.Needs().Regions, hasVariable(key):
		return ""
	case key == "postgres.dsn" && len(c.Postgres.Clusters) > 0, key == "redis.addrs" && hasVariable("redis.url"):
		return ""
	}
	return os.Getenv(platformVariables[key])
}

// followPlatform applies the platform's variables. They override the file.
func (c *Config) followPlatform(flags map[string]any) (bad []Problem) {
	if port := c.platformValue("listen", flags); isAddress(":" + port) {
		host, _, _ := net.SplitHostPort(os.Getenv(variableOf("listen"))) // without it, all interfaces
		c.Listen = net.JoinHostPort(host, port)
	} else if port != "" {
		bad = append(bad, Problem{"PORT", "want a port number, such as 8080"})
	}
	if dsn := c.platformValue("postgres.dsn", flags); dsn != "" {
		c.Postgres.DSN = Secret(dsn)
	}
	_, hasFlag := flags["embedded"]
	embeddedByFile := c.Embedded && !hasFlag && !hasVariable("embedded")
	c.ignoresPlatform = c.PlatformEnv && embeddedByFile && os.Getenv("DATABASE_URL") != ""
	hasDatabase := c.Postgres.DSN != "" || len(c.Postgres.Clusters) > 0 || c.Needs().Regions
	if c.PlatformEnv && !c.Embedded && !hasDatabase {
		bad = append(bad, Problem{"DATABASE_URL", "is not set, so likes would be lost with the data folder: attach a Postgres, or choose SQLite with --embedded"})
	}
	if url := c.platformValue("redis.addrs", flags); url != "" {
		c.Redis.URL = ""
		err := c.Redis.setFromURL(url)
		if err != nil && c.Needs().Cache {
			bad = append(bad, Problem{"REDIS_URL", err.Error()})
		}
	}
	return bad
}

// CheckNewStore returns a usage error if a server would make an SQLite store, although the environment suggests a database
// server. For a store that exists, [Config.StoreWarning] warns instead.
func (c Config) CheckNewStore() error {
	doubt := c.StoreWarning()
	if doubt == "" {
		return nil
	}
	if _, err := os.Stat(datadir.DatabaseIn(c.Data)); !errors.Is(err, fs.ErrNotExist) {
		return nil // opening the file reports any other error
	}
	return usageerr.Errorf("no store was made in %s, because %s", c.Data, doubt)
}

// CheckNewStoreOfCommand is [Config.CheckNewStore] for a command. It goes only by DATABASE_URL, because a variable such as
// PGPASSWORD may be meant for the source of an import.
func (c Config) CheckNewStoreOfCommand() error {
	if os.Getenv("DATABASE_URL") == "" {
		return nil
	}
	return c.CheckNewStore()
}
