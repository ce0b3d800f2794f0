package backup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const datedLayout = "likes-20060102T150405Z.backup"

// DatedName returns the file name for a backup that begins at the given time. The names sort by time.
func DatedName(began time.Time) string { return began.UTC().Format(datedLayout) }

// DeleteBefore deletes a folder's files that have the [DatedName] of an earlier time, and returns their paths. That
// includes the partial files of killed backups, which hold personal data too.
func DeleteBefore(folder string, limit time.Time) (deleted []string, _ error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	var failures error
	for _, entry := range entries {
		name, _, _ := strings.Cut(entry.Name(), ".partial-")
		began, err := time.Parse(datedLayout, name)
		if err != nil || !began.Before(limit) {
			continue
		}
		path := filepath.Join(folder, entry.Name())
		if err := os.Remove(path); err != nil {
			failures = errors.Join(failures, err)
			continue
		}
		deleted = append(deleted, path)
	}
	return deleted, failures
}
