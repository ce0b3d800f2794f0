package config

import (
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const dsnVariable = envPrefix + "_POSTGRES_DSN"

// variableOf returns the environment variable that sets a key.
func variableOf(key string) string {
	return envPrefix + "_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// usualGuesses match the names that other programs use, without the prefix. Their spelling is nearer to wrong variables.
var usualGuesses = []struct {
	names *regexp.Regexp
	key   string
}{
	{regexp.MustCompile(`^(\w+_)?REPLICA(_UR[LI]|_DSN)?$`), "postgres.replica_dsn"},
	{regexp.MustCompile(`^(DSN|CONNECTION_STRING|(DATABASE|DB|PG|POSTGRES|POSTGRESQL)(_?(UR[LI]|DSN|HOST|PORT|USER|PASSWORD|NAME|DB|CONNECTION_STRING))?)$`), "postgres.dsn"},
	{regexp.MustCompile(`^(REDIS|VALKEY|CACHE)_(UR[LI]|DSN)$`), "redis.url"},
	{regexp.MustCompile(`^(REDIS|VALKEY|CACHE)(_(HOSTS?|PORT))?$`), "redis.addrs"},
	{regexp.MustCompile(`^KAFKA(_(UR[LI]|HOSTS?|BROKERS?|BOOTSTRAP_SERVERS))?$`), "kafka.addrs"},
	{regexp.MustCompile(`^CASSANDRA(_(UR[LI]|HOSTS?|CONTACT_POINTS))?$`), "cassandra.addrs"},
	{regexp.MustCompile(`^(HTTP_)?(PORT|HOST|ADDR|ADDRESS|BIND)$`), "listen"},
	{regexp.MustCompile(`^(CORS|(CORS_)?(ALLOWED_)?ORIGINS?)$`), "http.cors.origins"},
	{regexp.MustCompile(`^((JWT|AUTH|TOKEN)_SECRET|SECRET_KEY)$`), "secret"},
}

// guessedVariable returns the variable for which a name is a usual guess, or "".
func guessedVariable(name string) string {
	for _, guess := range usualGuesses {
		if guess.names.MatchString(strings.TrimPrefix(name, envPrefix+"_")) {
			return variableOf(guess.key)
		}
	}
	return ""
}

// isStructured reports whether a type holds names or a list of sections.
func isStructured(t reflect.Type) bool {
	if t.Kind() == reflect.Slice {
		return t.Elem().Kind() == reflect.Struct
	}
	return t.Kind() == reflect.Map
}

// structures is a decoder hook that reads names and lists from the JSON or YAML in a variable.
func structures(_, to reflect.Type, value any) (any, error) {
	text, isText := value.(string)
	if !isText || text == "" {
		return value, nil
	}
	isJSONList := to.Kind() == reflect.Slice && text[0] == '[' && json.Valid([]byte(text)) // unlike [::1]:6379
	if !isJSONList && !isStructured(to) {
		return value, nil
	}
	var parsed any
	err := yaml.Unmarshal([]byte(text), &parsed)
	if err == nil && parsed == nil {
		err = errors.New("no value")
	}
	return parsed, err
}

func structureAdvice(key string) string {
	return "put all of " + key + " into " + variableOf(key) + ", as JSON or YAML in the form that `likectl config init` shows"
}

// adviceForVariable says what to use in place of a variable that sets nothing.
func adviceForVariable(name string, keys, variables []string) string {
	if meant := guessedVariable(name); meant != "" {
		return "use " + meant
	}
	for i, key := range keys {
		if strings.HasPrefix(name, variables[i]+"_") && isStructured(typeOfKey(key)) {
			return structureAdvice(key)
		}
	}
	return "the nearest is " + nearest(name, variables)
}

// StoreWarning returns a warning if likes go to SQLite although the environment suggests a database server, or else "".
func (c Config) StoreWarning() string {
	if c.ignoresPlatform {
		return "DATABASE_URL is not used: " + c.file + " has `embedded: true`, so likes go to SQLite and are lost with the data folder; " +
			"delete that line, after `likectl migrate` if the folder has likes, or choose SQLite with --embedded"
	}
	if c.Embedded || c.Postgres.DSN != "" {
		return ""
	}
	var signs []string
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		switch {
		case !suggestsDatabase(name, value):
		case value == "":
			signs = append(signs, name+" is set but empty")
		default:
			signs = append(signs, name+" is set")
		}
	}
	if len(signs) == 0 {
		return ""
	}
	slices.Sort(signs)
	return strings.Join(signs, ", ") + ": no Postgres is configured, so likes go to SQLite and are lost with the data folder; " +
		"put the connection string in " + dsnVariable + ", follow DATABASE_URL with --platform-env, or choose SQLite with --embedded"
}

// deploymentVariable matches the variables that name a backend or its login, or that choose the store or the roles.
var deploymentVariable = regexp.MustCompile(`^(REDIS_URL|` + envPrefix +
	`_((REDIS|KAFKA|CASSANDRA)_\w*(ADDRS|URL|MASTER|USERNAME|PASSWORD|FILE)|REGIONS?|GLOBAL_\w+|EMBEDDED|PLATFORM_ENV|ROLES))$`)

// SignOfDeployment returns a reason to think that the configuration is not a trial on one machine, or "". An empty variable
// counts, because a deployment may have failed to fill it.
func (c Config) SignOfDeployment() string {
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if suggestsDatabase(name, value) || deploymentVariable.MatchString(name) {
			return name + " is set"
		}
	}
	if !isLoopback(c.Listen) {
		return "other machines can reach " + c.Listen
	}
	return ""
}

func suggestsDatabase(name, value string) bool {
	if strings.HasPrefix(name, envPrefix+"_TEST_") {
		return false
	}
	if oneOf(name, "PORT", "REDIS_URL") { // a hosting platform, whose disk is often temporary
		return value != ""
	}
	isURL := strings.Contains(value, "postgres://") || strings.Contains(value, "postgresql://")
	return isURL || strings.HasPrefix(name, envPrefix+"_POSTGRES_") || guessedVariable(name) == dsnVariable
}
