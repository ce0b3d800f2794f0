package transfer

import (
	"encoding/csv"
	"errors"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/jobs/export"
	"likectl/pkg/jobs/importer"
)

// differencesFile is the CSV file of --differences. Its methods do nothing on nil.
type differencesFile struct {
	file *export.File
	csv  *csv.Writer
}

// createDifferences returns nil for an empty path.
func createDifferences(path string) (*differencesFile, error) {
	if path == "" {
		return nil, nil
	}
	file, err := export.Create(path)
	if err != nil {
		return nil, err
	}
	f := &differencesFile{file, csv.NewWriter(file)}
	return f, f.csv.Write([]string{"difference", "action", "user_id", "item_type", "item_id", "counter", "liked_at", "liked_at_in_likectl"})
}

func (f *differencesFile) add(d importer.Difference) error {
	if f == nil {
		return nil
	}
	name, action := "other_time", "like"
	switch d.Mismatch {
	case importer.OnlyInSource:
		name = "only_in_source"
	case importer.OnlyInStore:
		name, action = "only_in_likectl", "unlike"
	case importer.OtherTime:
	}
	return f.csv.Write([]string{
		name, action, asText(d.User), d.ItemType, asText(d.Item), d.Counter,
		formatTime(d.SourceTime, time.RFC3339Nano, ""), formatTime(d.StoredTime, time.RFC3339Nano, ""),
	})
}

// finish gives the file its name if the comparison has succeeded, and deletes it otherwise.
func (f *differencesFile) finish(failure error) error {
	if f == nil {
		return failure
	}
	f.csv.Flush()
	if err := errors.Join(failure, f.csv.Error()); err != nil {
		return errors.Join(err, f.file.Discard())
	}
	return f.file.Commit()
}

// asText keeps a spreadsheet from running an id as a formula.
func asText(id string) string {
	if ids.LooksLikeFormula(id) {
		return "'" + id
	}
	return id
}

func formatTime(at time.Time, layout, unknown string) string {
	if at.IsZero() {
		return unknown
	}
	return at.Format(layout)
}
