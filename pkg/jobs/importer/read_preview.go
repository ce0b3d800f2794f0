package importer

import (
	"strconv"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// previewRows is the number of rows in a [Preview].
const previewRows = 5

// Preview shows how the first rows of an input were understood. A value that is missing is "".
type Preview struct {
	Fields []string
	Rows   [][]string
}

// observe counts the row that was just read, and adds it to the preview.
func (r *Reader) observe(m likes.Mutation) {
	switch m.Op {
	case likes.Set:
		r.found.Likes[m.Edge.Counter]++
		if r.schema.present[action] && isNull(r.fields[action]) {
			r.found.EmptyActions++
		}
	case likes.Clear:
		r.found.Unlikes++
	default:
	}

	preview := &r.found.Preview
	if len(preview.Rows) == previewRows {
		return
	}
	var row []string
	for _, f := range tableFields[r.config.Table].all {
		if len(preview.Rows) == 0 {
			preview.Fields = append(preview.Fields, f.String())
		}
		row = append(row, r.understood(f, m))
	}
	preview.Rows = append(preview.Rows, row)
}

// understood returns a field of the current row as it will be stored.
func (r *Reader) understood(f field, m likes.Mutation) string {
	if r.config.Table != "" {
		return r.understoodInCatalog(f)
	}
	isTotal := m.Op == likes.Add
	switch {
	case f == userID && !isTotal:
		return r.idText(ids.Users, int64(m.Edge.User), r.texts)
	case f == itemType:
		return r.types.Name(m.Edge.Item.Type)
	case f == itemID:
		return r.idText(ids.Items, int64(m.Edge.Item.ID), r.texts)
	case f == action && !isTotal:
		return m.Op.String()
	case f == likedAt && !isTotal && !r.at.IsZero():
		return r.at.UTC().Format(time.RFC3339Nano)
	case f == counter:
		return r.types.Counters.Name(m.Edge.Counter)
	case f == count && isTotal:
		return strconv.FormatInt(r.total, 10)
	default:
		return ""
	}
}

func (r *Reader) understoodInCatalog(f field) string {
	switch {
	case f == itemType && r.row.Item.ID != 0:
		return r.types.Name(r.row.Item.Type)
	case f == action:
		add, remove := r.config.Table.Actions()
		if r.row.Remove {
			return remove
		}
		return add
	case f == itemLocked && r.row.Locked != nil:
		return strconv.FormatBool(*r.row.Locked)
	case r.lacks(f):
		return ""
	default:
		return string(r.fields[f])
	}
}
