package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"strings"

	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"likectl/pkg/base/fileio"
)

// formatOf returns the format of a file: YAML unless its name says otherwise.
func formatOf(file string) string {
	switch ext := strings.ToLower(strings.TrimPrefix(filepath.Ext(file), ".")); ext {
	case "json", "toml", "env", "dotenv":
		return ext
	default:
		return "yaml"
	}
}

// fileTree decodes a configuration file for viper, and remembers the decoded maps. Viper's own view is not enough for
// validation, because it omits empty sections and converts all keys to lower case.
type fileTree struct {
	format string
	root   map[string]any
	// types holds items.types with the letter case used in the file.
	types map[string]any
}

// Decoder implements [viper.DecoderRegistry].
func (t *fileTree) Decoder(format string) (viper.Decoder, error) {
	t.format = format
	return t, nil
}

// Decode implements [viper.Decoder].
func (t *fileTree) Decode(text []byte, into map[string]any) error {
	decoder, err := viper.NewCodecRegistry().Decoder(t.format)
	if err != nil {
		return err
	}
	if text, err = fileio.Text(text); err != nil {
		return err
	}
	if err := decoder.Decode(text, into); err != nil {
		return withHint(errors.New(redactParseError(err)), text)
	}
	if t.format == "yaml" && documents(text) > 1 {
		return errors.New("it has settings after a --- line, which would be ignored: want one YAML document")
	}
	t.root, t.types = into, maps.Clone(section(section(into, "items"), "types"))
	return nil
}

// withHint adds a hint to a parse error if the text has a common copy-and-paste mistake: a Markdown code fence, a
// non-breaking space, or indentation with tabs.
func withHint(err error, text []byte) error {
	for i, line := range strings.Split(string(text), "\n") {
		line, _, _ = strings.Cut(line, "#")
		switch rest := strings.TrimLeft(line, " "); {
		case strings.HasPrefix(rest, "```"):
			return fmt.Errorf("%w; line %d is a Markdown code fence: remove it", err, i+1)
		case strings.Contains(rest, "\u00a0"):
			return fmt.Errorf("%w; line %d has a non-breaking space: replace it with a plain one", err, i+1)
		case strings.HasPrefix(rest, "\t") && strings.Contains(err.Error(), "yaml:"):
			return fmt.Errorf("%w; line %d is indented with a tab: use spaces", err, i+1)
		}
	}
	return err
}

// documents counts the documents in a YAML text, ignoring trailing empty ones.
func documents(text []byte) (n int) {
	for d, i := yaml.NewDecoder(bytes.NewReader(text)), 1; ; i++ {
		var document any
		switch err := d.Decode(&document); {
		case errors.Is(err, io.EOF):
			return n
		case err != nil:
			return i
		case document != nil:
			n = i
		}
	}
}

func section(tree map[string]any, name string) map[string]any {
	for key, value := range tree {
		if below, ok := value.(map[string]any); ok && strings.EqualFold(key, name) {
			return below
		}
	}
	return nil
}

// dropBackends removes the backends of a file that names a Postgres, for the flag --embedded. Redis, Kafka and Cassandra
// go too, because they hold that database's data.
func (t *fileTree) dropBackends() {
	postgres := section(t.root, "postgres")
	dsn, _ := postgres["dsn"].(string)
	if clusters, _ := postgres["clusters"].([]any); dsn != "" || len(clusters) > 0 {
		for _, name := range []string{"postgres", "redis", "kafka", "cassandra"} {
			delete(t.root, name)
		}
	}
	regions, _ := t.root["regions"].([]any)
	for _, entry := range regions {
		if region, _ := entry.(map[string]any); region["postgres"] != nil {
			maps.DeleteFunc(region, func(key string, _ any) bool { return oneOf(key, "postgres", "redis", "kafka", "cassandra") })
			delete(t.root, "global")
		}
	}
}

// restoreCase restores the letter case that item type names have in the file. Viper has converted them to lower case.
func (t *fileTree) restoreCase(types map[string]int) {
	read := maps.Clone(types)
	for name := range t.types {
		delete(types, strings.ToLower(name))
	}
	for name := range t.types {
		if n, ok := read[strings.ToLower(name)]; ok {
			types[name] = n
		}
	}
}

// emptySections returns the keys whose value is {}.
func emptySections(tree map[string]any, prefix string) (keys []string) {
	for name, value := range tree {
		if below, ok := value.(map[string]any); ok {
			if len(below) == 0 {
				keys = append(keys, prefix+name)
			}
			keys = append(keys, emptySections(below, prefix+name+".")...)
		}
	}
	return keys
}
