package commands

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"likectl/pkg/config"
)

func keysPage(_ *testing.T, p *page) {
	p.paragraph("# Configuration keys")
	p.paragraph("You can set each key [in a file or in the environment](../production.md#configuration). " +
		"The files in [configs](../../configs) are commented examples.")
	p.paragraph("`KEY[]` stands for an entry of a list. Its fields are shown only at the first list of that kind.")

	described := entryTypes{}
	var general [][]string
	var sections page
	for field, value := range reflect.ValueOf(config.Default()).Fields() {
		rows := described.rows("", field, value)
		if value.Kind() != reflect.Struct || len(rows) == 0 {
			general = append(general, rows...)
			continue
		}
		about := field.Tag.Get("doc")
		sections.paragraph("## " + field.Tag.Get("mapstructure"))
		sections.paragraph(strings.ToUpper(about[:1]) + about[1:] + ".")
		sections.table(rows, "Key", "Default", "Meaning")
	}
	p.table(general, "Key", "Default", "Meaning")
	p.WriteString(sections.String())
}

// entryTypes holds the types of list and map entries whose fields the page already shows.
type entryTypes map[reflect.Type]bool

// rows describes a field and all keys below it.
func (described entryTypes) rows(prefix string, field reflect.StructField, value reflect.Value) [][]string {
	name := field.Tag.Get("mapstructure")
	if name == "" {
		return nil
	}
	key := prefix + name
	row := []string{code(key), code(asYAML(value)), strings.ReplaceAll(field.Tag.Get("doc"), "*", `\*`)}
	switch value.Kind() {
	case reflect.Struct:
		return described.fields(key, value)
	case reflect.Slice:
		return slices.Insert(described.entry(key+"[]", field.Type.Elem()), 0, row)
	case reflect.Map:
		return slices.Insert(described.entry(key+".NAME", field.Type.Elem()), 0, row)
	default:
		return [][]string{row}
	}
}

func (described entryTypes) fields(key string, section reflect.Value) (rows [][]string) {
	for field, value := range section.Fields() {
		rows = append(rows, described.rows(key+".", field, value)...)
	}
	return rows
}

func (described entryTypes) entry(key string, entry reflect.Type) [][]string {
	if entry.Kind() != reflect.Struct || described[entry] {
		return nil
	}
	described[entry] = true
	rows := described.fields(key, reflect.Zero(entry))
	for _, row := range rows {
		row[1] = "" // the zero value is not an entry's default
	}
	return rows
}

// asYAML formats a default as a user would write it.
func asYAML(value reflect.Value) string {
	var parts []string
	switch value.Kind() {
	case reflect.Slice:
		for _, entry := range value.Seq2() {
			parts = append(parts, asYAML(entry))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case reflect.Map:
		for name, entry := range value.Seq2() {
			parts = append(parts, name.String()+": "+asYAML(entry))
		}
		slices.Sort(parts)
	case reflect.Struct:
		for field, entry := range value.Fields() {
			if !entry.IsZero() {
				parts = append(parts, field.Tag.Get("mapstructure")+": "+asYAML(entry))
			}
		}
	default:
		if value.Type() == reflect.TypeFor[time.Duration]() {
			return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(fmt.Sprint(value))
		}
		return fmt.Sprint(value)
	}
	return "{" + strings.Join(parts, ", ") + "}"
}
