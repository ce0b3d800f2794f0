package config

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"likectl/pkg/likes"
)

// written holds the settings that a file spells out, by key. It has no defaults, and nothing from the environment.
type written map[string]any

// allKeys returns every key, in the order of [Config].
func allKeys() (keys []string) {
	walk(reflect.ValueOf(Config{}), "", func(key string, _ reflect.Value) { keys = append(keys, key) })
	return keys
}

// readWritten reads a file in any format that [Load] accepts. It leaves out empty strings.
func readWritten(file string) (written, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var tree fileTree
	v := viper.NewWithOptions(viper.WithDecoderRegistry(&tree))
	v.SetConfigType(formatOf(file))
	if err := v.ReadConfig(bytes.NewReader(text)); err != nil {
		return nil, err
	}
	all := v.AllSettings()
	w := written{}
	for _, key := range allKeys() {
		if value := lookUp(all, key); value != nil && value != "" {
			w[key] = value
		}
	}
	if len(tree.types) > 0 {
		w["items.types"] = tree.types
	}
	return w, nil
}

func lookUp(tree map[string]any, key string) any {
	if name, rest, found := strings.Cut(key, "."); found {
		return lookUp(section(tree, name), rest)
	}
	return tree[key]
}

// set applies KEY=VALUE. The value is written as in an environment variable, and an empty one removes the key.
func (w written) set(assignment string) error {
	key, text, found := strings.Cut(assignment, "=")
	if !found {
		return likes.Errorf(likes.ErrInvalid, "--set wants KEY=VALUE, such as redis.addrs=127.0.0.1:6379")
	}
	if !slices.Contains(allKeys(), key) {
		return likes.Errorf(likes.ErrInvalid, "--set %s: %s", redactKey(key), noSuchKey(key, allKeys()))
	}
	t := typeOfKey(key)
	value, err := structures(nil, t, text)
	_, isText := value.(string)
	switch {
	case text == "":
		delete(w, key)
		return nil
	case isText && t.Kind() == reflect.Slice:
		value = strings.Split(text, ",")
	case isText && t.Kind() != reflect.String:
		err = yaml.Unmarshal([]byte(text), &value)
	}
	if err != nil {
		return likes.Errorf(likes.ErrInvalid, "--set %s: %s", key, expectedForm(key))
	}
	w[key] = value
	return nil
}

// drop removes keys, and all keys of sections.
func (w written) drop(names ...string) {
	maps.DeleteFunc(w, func(key string, _ any) bool {
		return slices.ContainsFunc(names, func(name string) bool { return key == name || strings.HasPrefix(key, name+".") })
	})
}

// encode writes the settings as YAML, each with its comment, if any.
func (w written) encode(comments map[string]string) ([]byte, error) {
	root := &yaml.Node{Kind: yaml.MappingNode}
	for _, key := range allKeys() {
		value, ok := w[key]
		if !ok {
			continue
		}
		var node yaml.Node
		if err := node.Encode(value); err != nil {
			return nil, err
		}
		compact(&node)
		path := strings.Split(key, ".")
		name := &yaml.Node{Kind: yaml.ScalarNode, Value: path[len(path)-1], HeadComment: comments[key]}
		parent := sectionNode(root, path[:len(path)-1])
		parent.Content = append(parent.Content, name, &node)
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := encoder.Encode(root); err != nil {
		return nil, err
	}
	err := encoder.Close()
	return out.Bytes(), err
}

// text returns the settings as YAML for a message, or "" if there are none.
func (w written) text() string {
	if len(w) == 0 {
		return ""
	}
	lines, _ := w.encode(nil) // plain data
	return strings.TrimSpace(string(lines))
}

// sectionNode returns the section at a path, and appends it unless it is the last one already.
func sectionNode(node *yaml.Node, path []string) *yaml.Node {
	for _, name := range path {
		if n := len(node.Content); n == 0 || node.Content[n-2].Value != name {
			node.Content = append(node.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name}, &yaml.Node{Kind: yaml.MappingNode})
		}
		node = node.Content[len(node.Content)-1]
	}
	return node
}

// compact puts each list or map of plain values on one line, and writes JSON's whole numbers without an exponent.
func compact(node *yaml.Node) {
	if number, err := strconv.ParseFloat(node.Value, 64); node.Tag == "!!float" && err == nil && number == math.Trunc(number) {
		node.Tag, node.Value = "!!int", strconv.FormatFloat(number, 'f', 0, 64)
	}
	nested := false
	for _, child := range node.Content {
		compact(child)
		nested = nested || child.Kind != yaml.ScalarNode
	}
	if node.Kind != yaml.ScalarNode && !nested {
		node.Style = yaml.FlowStyle
	}
}

// WrittenDSN returns the postgres.dsn of c's file, whatever the environment says, or "".
func (c Config) WrittenDSN() Secret {
	w, _ := readWritten(c.file)
	dsn, _ := w["postgres.dsn"].(string)
	schema, _ := w["postgres.schema"].(string)
	p := Postgres{DSN: Secret(dsn), Schema: cmp.Or(schema, c.Postgres.Schema)}
	p.applySchema()
	return p.DSN
}
