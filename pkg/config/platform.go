package config

import (
	"net"
	"os"

	"likectl/pkg/datadir"
	"likectl/pkg/likes"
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

// CheckPlatform returns ErrInvalid if the file would start an SQLite store beside the platform's database. For a store that
// exists, [Config.StoreWarning] warns instead.
func (c Config) CheckPlatform() error {
	if !c.ignoresPlatform {
		return nil
	}
	if _, err := os.Stat(datadir.DatabaseIn(c.Data)); err == nil {
		return nil
	}
	return likes.Errorf(likes.ErrInvalid, "DATABASE_URL is set, but %s has `embedded: true`, so likes would go to SQLite and be lost with the data folder; "+
		"delete that line, or choose SQLite with --embedded", c.file)
}
