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

// DatedBefore returns the paths of a folder's files that have the [DatedName] of an earlier time. That includes the
// partial files of killed backups, which hold personal data too.
func DatedBefore(folder string, limit time.Time) (paths []string, _ error) {
	entries, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		began, err := dateOf(entry.Name())
		if err == nil && began.Before(limit) {
			paths = append(paths, filepath.Join(folder, entry.Name()))
		}
	}
	return paths, nil
}

func dateOf(name string) (time.Time, error) {
	name, _, _ = strings.Cut(name, ".partial-")
	return time.Parse(datedLayout, name)
}
