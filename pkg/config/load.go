package config

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-viper/mapstructure/v2"
	"github.com/spf13/viper"

	"likectl/pkg/access/auth"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
)

// Load reads the configuration. In order of precedence, it uses overrides (by key, such as "postgres.dsn"), the
// environment, the file if one is named, and the defaults. Errors are likes.ErrInvalid and name every bad key.
func Load(file string, overrides map[string]any) (Config, error) {
	l, err := Explain(file, overrides)
	if err != nil {
		return Config{}, err
	}
	return l.Config, l.Err()
}

// Problem describes one invalid key.
type Problem struct {
	Key  string `json:"key"`
	Text string `json:"problem"`
}

// joined returns an error with one line per problem, or nil if there are no problems.
func joined(problems []Problem) error {
	errs := make([]error, len(problems))
	for i, p := range problems {
		errs[i] = fmt.Errorf("%s: %s", p.Key, p.Text)
	}
	return errors.Join(errs...)
}

// read decodes the file and its overrides. It fails only if the file is unreadable. Invalid keys keep their defaults.
func read(file string, overrides map[string]any) (*viper.Viper, Config, []Problem, error) {
	var tree fileTree
	v := viper.NewWithOptions(viper.ExperimentalBindStruct(), viper.WithDecoderRegistry(&tree))
	v.SetEnvPrefix(envPrefix)
	v.SetEnvKeyReplacer(strings.NewReplacer(".", "_"))
	v.AutomaticEnv()
	if file != "" {
		v.SetConfigFile(file)
		v.SetConfigType(formatOf(file))
		if err := v.ReadInConfig(); err != nil {
			if errors.Is(err, fs.ErrNotExist) {
				return nil, Config{}, nil, likes.Errorf(likes.ErrInvalid, "configuration file %s does not exist", file)
			}
			return nil, Config{}, nil, likes.Errorf(likes.ErrInvalid, "read configuration file %s: %w", file, err)
		}
	}

	if fmt.Sprint(overrides["embedded"]) == "true" {
		tree.dropBackends()
	}
	for key, value := range overrides {
		v.Set(key, value)
	}

	cfg := Default()
	cfg.fitCaches(MemoryBudget())
	cfg.fitConnections(MemoryBudget())
	cfg.file = file

	// Take the default item types and limits out, so that configured ones replace them instead of being merged with them.
	defaultTypes, defaultLimits := cfg.Items.Types, cfg.Limits
	cfg.Items.Types = nil
	cfg.Limits.TrustedProxies = nil
	for _, b := range cfg.Limits.buckets() {
		*b.limits = nil
	}

	// Decode, and then derive the keys that follow from others.
	problems := append(textProblems(v, tree.root), decodeProblems(v.UnmarshalExact(&cfg, strictTypes))...)
	problems = append(problems, cfg.followPlatform(overrides)...)
	problems = append(problems, cfg.Redis.applyURL()...)
	problems = append(problems, cfg.removeMisplacedPasswords()...)
	if len(cfg.Postgres.Clusters) > 0 && cfg.Postgres.DSN == "" {
		cfg.Postgres.DSN = cfg.Postgres.Clusters[0].DSN // the first database holds the shared data
	}
	cfg.Postgres.applySchema()
	cfg.spelled = spelledOut(v.IsSet)
	problems = append(problems, cfg.enterRegion()...)
	if !hasVariable("items.types") {
		tree.restoreCase(cfg.Items.Types)
	}

	// Put back the defaults that nothing has replaced.
	if cfg.Items.Types == nil {
		cfg.Items.Types = defaultTypes
	}
	if cfg.Limits.TrustedProxies == nil {
		cfg.Limits.TrustedProxies = defaultLimits.TrustedProxies
	}
	for i, b := range cfg.Limits.buckets() {
		if *b.limits == nil {
			*b.limits = *defaultLimits.buckets()[i].limits
		}
	}
	return v, cfg, problems, nil
}

// decodeProblems converts a decoding error to one Problem per key. It replaces the decoder's messages, which mention
// Go types and could quote a secret.
func decodeProblems(err error) (problems []Problem) {
	switch e := err.(type) { //nolint:errorlint // the recursion unwraps the errors one level at a time
	case nil:
		return nil
	case *mapstructure.DecodeError:
		_, unknown, found := strings.Cut(e.Error(), "has invalid keys: ")
		key, _, _ := strings.Cut(e.Name(), "[")
		switch {
		case !found && hasVariable(key) && isStructured(typeOfKey(key)) && !strings.Contains(e.Name(), "]."):
			return []Problem{{key, structureAdvice(key)}}
		case !found:
			return []Problem{{e.Name(), expectedForm(e.Name())}}
		case strings.Contains(e.Name(), "["): // an entry of a list
			return []Problem{{e.Name(), "there is no such key: " + redactKey(unknown)}}
		default: // already reported by textProblems
			return nil
		}
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			problems = append(problems, decodeProblems(inner)...)
		}
		return slices.Compact(problems) // each part of a variable has the same problem
	case interface{ Unwrap() error }:
		return decodeProblems(e.Unwrap())
	default:
		return []Problem{{"configuration", err.Error()}}
	}
}

// keyPart matches one name or one index in a key such as auth.keys[0].alg.
var keyPart = regexp.MustCompile(`\[[^\]]*\]|[^.\[]+`)

// typeOfKey returns the type of a key's value. For an entry in a list or map of plain values, it returns the type of
// the list or map.
func typeOfKey(key string) reflect.Type {
	t := reflect.TypeFor[Config]()
	for _, part := range keyPart.FindAllString(key, -1) {
		if t.Kind() == reflect.Struct {
			for _, f := range reflect.VisibleFields(t) {
				if f.Tag.Get("mapstructure") == part {
					t = f.Type
				}
			}
		} else if (t.Kind() == reflect.Slice || t.Kind() == reflect.Map) && t.Elem().Kind() == reflect.Struct {
			t = t.Elem()
		}
	}
	return t
}

// expectedForm says what a key's value must look like.
func expectedForm(key string) string {
	t := typeOfKey(key)
	switch reflect.Zero(t).Interface().(type) {
	case time.Duration:
		return "want a duration with its unit, such as 5s, 2h or 7d"
	case bool:
		return "want true or false"
	case int, int64:
		return "want a whole number"
	case float64:
		return "want a number"
	case string, Secret:
		return "want a string"
	case []string, []Secret, NameList:
		return "want a list of strings"
	case map[string]int:
		return "want names with a whole number each"
	case map[string]string:
		return "want names with a string each"
	}
	if t.Kind() == reflect.Slice {
		return "want a list of sections"
	}
	return "is a section, want keys below it"
}

// Upper limits for a batcher, far above useful values. Each lane allocates its batch at startup, so larger values
// could exhaust memory.
const (
	maxLanes = 64
	maxBatch = 10_000
	maxQueue = 1_000_000
)

// maxPartitions is the highest allowed value of postgres.partitions, and matches the limit in pkg/store/postgres. It
// is low because a query for an item's likers must read every partition.
const maxPartitions = 64

var basePath = regexp.MustCompile(`^(/[\w~-][\w.~-]*)*$`)

// maxKeys is the highest allowed value of limits.max_keys. It caps the memory of one rate limiter at 1.5 GB.
const maxKeys = 10_000_000

// Validate checks all keys. Its error is ErrInvalid, and lists every invalid key.
func (c Config) Validate() error {
	if err := joined(c.problems()); err != nil {
		return likes.Errorf(likes.ErrInvalid, "%w", err)
	}
	return nil
}

func (c Config) problems() (bad []Problem) {
	check := func(ok bool, key, want string) {
		if !ok {
			bad = append(bad, Problem{key, want})
		}
	}

	check(c.Tier >= 1 && c.Tier <= 5, "tier", "want 1 to 5")
	check(isAddress(c.Listen), "listen", fmt.Sprintf("%q is not an address, want HOST:PORT, such as 127.0.0.1:8080", c.Listen))
	check(isAddress(c.AdminListen) && isLoopback(c.AdminListen), "admin_listen", "want HOST:PORT on this machine only, such as 127.0.0.1:9090")
	check(c.Listen != c.AdminListen || strings.HasSuffix(c.Listen, ":0"), "admin_listen", "is the same address as listen, want another port")
	if at := c.Metrics.Listen; at != "" {
		check(isAddress(at), "metrics.listen", "want HOST:PORT or :PORT, such as :9464")
		check(!oneOf(at, c.Listen, c.AdminListen) || strings.HasSuffix(at, ":0"), "metrics.listen", "is the same address as listen or admin_listen, want another port")
	}

	check(!c.Embedded || c.Postgres.DSN == "", "embedded", "and postgres.dsn exclude each other: leave out one of them")
	check(c.Data != "", "data", "want a folder")

	check(c.Auth.Issuer != "", "auth.issuer", "must not be empty")
	check(c.Auth.Audience != "", "auth.audience", "must not be empty")
	check(c.Auth.FileRefresh <= maxRefresh, "auth.file_refresh", fmt.Sprintf("want at most %v", maxRefresh))
	check(c.Auth.JWKSRefresh <= maxRefresh, "auth.jwks_refresh", fmt.Sprintf("want at most %v", maxRefresh))
	if _, err := c.Auth.Sources(); err != nil {
		check(false, "auth.keys", err.Error())
	}
	check(c.Auth.SecondSecret == "" || c.Auth.Second() != nil, "auth.second_secret", "want 32 bytes in hex or base64, as in LIKECTL_SECRET")

	check(c.Erase.MaxRate <= erase.MaxPerSecond, "erase.max_rate", fmt.Sprintf("want at most %d", erase.MaxPerSecond))
	check(c.Limits.MaxKeys <= maxKeys, "limits.max_keys", fmt.Sprintf("want at most %d", maxKeys))
	c.Limits.check(check)
	c.Abuse.check(check, c.HTTP.RequestTimeout)
	c.Visibility.check(check, c.HTTP.RequestTimeout)

	check(c.Log.Format == "text" || c.Log.Format == "json", "log.format", "want text or json")
	check(oneOf(c.Log.Level, "debug", "info", "warn", "error"), "log.level", "want debug, info, warn or error")

	for section, b := range map[string]Batch{"write": c.Write, "replay": c.Replay} {
		check(b.Lanes <= maxLanes, section+".lanes", fmt.Sprintf("want at most %d", maxLanes))
		check(b.MaxBatch <= maxBatch, section+".max_batch", fmt.Sprintf("want at most %d", maxBatch))
		check(b.MaxQueue <= maxQueue, section+".max_queue", fmt.Sprintf("want at most %d", maxQueue))
	}
	check(c.Write.MaxQueue >= c.Write.MaxBatch, "write.max_queue", "want at least write.max_batch")
	check(c.Replay.MaxQueue >= likes.MaxApply, "replay.max_queue", fmt.Sprintf("want at least %d, the largest call", likes.MaxApply))
	check(c.Write.MaxQueue >= likes.MaxApply, "write.max_queue", fmt.Sprintf("want at least %d, the largest call", likes.MaxApply))
	check(c.Tally.MaxQueue >= likes.MaxApply, "tally.max_queue", fmt.Sprintf("want at least %d, the largest call", likes.MaxApply))

	check(c.Postgres.StatementTimeout < min(c.Write.Timeout, c.Replay.Timeout, c.Tally.Timeout),
		"postgres.statement_timeout", "want less than write.timeout, replay.timeout and tally.timeout")
	check(c.Postgres.DSN == "" || c.Postgres.MaxConns > c.Writers(), "postgres.max_conns",
		fmt.Sprintf("want more than %d: each lane for likes, replays and tallies needs one, and reads use the rest", c.Writers()))
	check(c.Postgres.Partitions <= maxPartitions, "postgres.partitions", fmt.Sprintf("want at most %d", maxPartitions))

	check(c.HTTP.WriteTimeout > c.HTTP.ReadTimeout+c.HTTP.RequestTimeout, "http.write_timeout",
		"want more than http.read_timeout and http.request_timeout together")
	check(c.HTTP.MaxWriteWait <= 10*time.Minute, "http.max_write_wait", "want at most 10m")
	check(c.HTTP.MinVersionWait <= c.HTTP.RequestTimeout, "http.min_version_wait", "want at most http.request_timeout")
	if err := (httpapi.CORS{Origins: c.HTTP.CORS.Origins, MaxAge: c.HTTP.CORS.MaxAge}).Check(); err != nil {
		check(false, "http.cors", err.Error())
	}
	check(basePath.MatchString(c.HTTP.BasePath), "http.base_path", "want a path without a trailing slash, such as /likes")

	check(c.Postgres.Schema == "" || schemaName.MatchString(c.Postgres.Schema), "postgres.schema", "want up to 63 of a-z, 0-9 and _, such as likectl")
	check(c.StopDelay >= 0 && c.StopDelay <= maxStopDelay, "stop_delay", fmt.Sprintf("want 0s to %v", maxStopDelay))
	c.Telemetry.check(check)
	c.checkFeatures(check)
	c.checkLikers(check)
	c.checkTier2(check)
	c.checkTier3(check)
	c.checkTier4(check)
	c.checkTier5(check)
	if _, err := c.ItemTypes(); err != nil {
		check(false, "items.types", err.Error())
	}

	walk(reflect.ValueOf(c), "", func(key string, v reflect.Value) {
		switch v.Kind() {
		case reflect.Int, reflect.Int64:
			exempt := key == "stop_delay" || key == "redis.applied_ttl" || strings.HasSuffix(key, ".burst")
			check(v.Int() > 0 || exempt, key, "is a limit and must be above 0")
		default:
		}
	})
	return bad
}

// ItemTypes returns the configured item types and counters.
func (c Config) ItemTypes() (likes.ItemTypes, error) {
	m := make(map[string]likes.ItemType, len(c.Items.Types))
	for name, n := range c.Items.Types {
		if n < 1 || n > 1<<15-1 {
			return likes.ItemTypes{}, likes.Errorf(likes.ErrInvalid, "%s is %d, want 1 to 32767", name, n)
		}
		m[name] = likes.ItemType(n)
	}
	types, err := likes.NewItemTypes(m)
	if len(c.Counters) > 0 {
		types.Counters = c.Counters.Names()
	}
	return types, err
}

// maxStopDelay is the highest allowed stop_delay. It gives any load balancer time to notice that the server is
// stopping, without holding up a deployment for long.
const maxStopDelay = 5 * time.Minute

// maxRefresh is the longest allowed interval for reloading token keys and abuse lists. It limits how long a revoked
// signing key is still accepted.
const maxRefresh = 24 * time.Hour

// Second returns the bytes of auth.second_secret, or nil if there is none.
func (a Auth) Second() []byte { return auth.ParseSecret(a.SecondSecret.Reveal()) }

// Sources converts the entries of auth.keys to [auth.Source] values. If any are invalid, it returns an ErrInvalid
// error that names each such entry and the setting at fault.
func (a Auth) Sources() ([]auth.Source, error) {
	sources := make([]auth.Source, 0, len(a.Keys))
	var bad []error
	for i, k := range a.Keys {
		name := fmt.Sprintf("auth.keys[%d]", i)
		s, err := k.source(name)
		if err == nil {
			err = s.Check()
		}
		if err != nil {
			bad = append(bad, likes.Errorf(likes.ErrInvalid, "%s.%w", name, err))
		}
		sources = append(sources, s)
	}
	return sources, errors.Join(bad...)
}

func (k AuthKey) source(name string) (auth.Source, error) {
	s := auth.Source{
		Name: name, File: k.File, URL: k.JWKSURL, Alg: auth.Algorithm(k.Alg), KID: k.KID, Issuer: k.Issuer, Audience: k.Audience,
		Audiences: k.Audiences, RequiredClaims: k.RequiredClaims, AllowGuests: k.AllowGuests,
		ScopeClaim: k.ScopeClaim, UserClaim: k.UserClaim, AudienceClaim: k.AudienceClaim, ScopeValues: make(map[auth.Scope]string),
	}
	for _, word := range k.Scopes {
		scope, err := auth.ParseScope(word)
		if err != nil {
			return s, fmt.Errorf("scopes: %w", err)
		}
		s.Scopes = append(s.Scopes, scope)
	}
	for word, value := range k.ScopeValues {
		scope, err := auth.ParseScope(word)
		if err != nil {
			return s, fmt.Errorf("scope_values: %w", err)
		}
		s.ScopeValues[scope] = value
	}
	return s, nil
}

// isAddress reports whether a listen address is valid. Port 0 picks a free port.
func isAddress(address string) bool {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}

// notAnAddress returns the error message for entry i of a list of addresses. If the entry looks like a URL, the
// message does not quote it, because it may contain a password.
func notAnAddress(i int, text, port string) string {
	if strings.ContainsAny(text, "/@") {
		return fmt.Sprintf("[%d] is a URL, want HOST:PORT, such as 127.0.0.1:%s; username, password and tls are keys of their own", i, port)
	}
	return fmt.Sprintf("[%d] %q is not an address, want HOST:PORT, such as 127.0.0.1:%s", i, text, port)
}

// isLoopback says whether only this machine can reach a listener's address.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || (ip != nil && ip.IsLoopback())
}

func oneOf(s string, of ...string) bool {
	for _, o := range of {
		if s == o {
			return true
		}
	}
	return false
}

// walk visits every key in struct order. For a list of structs, it visits the list and each entry.
func walk(v reflect.Value, prefix string, visit func(key string, v reflect.Value)) {
	for i := range v.NumField() {
		name := v.Type().Field(i).Tag.Get("mapstructure")
		if name == "" {
			continue // not a key
		}
		key := prefix + name
		f := v.Field(i)
		if f.Kind() == reflect.Struct {
			walk(f, key+".", visit)
			continue
		}
		visit(key, f)
		if f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct {
			for j := range f.Len() {
				walk(f.Index(j), fmt.Sprintf("%s[%d].", key, j), visit)
			}
		}
	}
}
