package cli

import (
	"os"
	"path/filepath"
	"regexp"

	"likectl/pkg/base/fileio/atomicfile"
	"likectl/pkg/store/datadir"
)

// reservedName matches the files and folders that likectl keeps in a data folder. Other names are free, because the folder
// may be a container's only volume.
var reservedName = regexp.MustCompile(`^(likes\.db(-wal|-shm|-journal|\.open)?|secret(\.retired-\w+)?|lock|text-users|spool|kafka|regions|` +
	`(server|store|migration|rules|feed-end)(\.last|\.postgres)?\.json)$`)

// CheckOutFiles fails if writing to one of the paths would damage a data folder: the given one, or any with a store or a server.
func CheckOutFiles(data string, paths ...string) error {
	for _, path := range paths {
		if path != "" && isReserved(data, path) {
			return Usagef("%s belongs to the data folder, and writing it would damage the service; nothing was changed; name another file", path)
		}
	}
	return nil
}

func isReserved(data, path string) bool {
	path, err := atomicfile.Resolve(path)
	if err != nil {
		return false // creating the file reports a bad path
	}

	for folder := filepath.Dir(path); folder != path; path, folder = folder, filepath.Dir(folder) {
		if reservedName.MatchString(filepath.Base(path)) && isDataFolder(data, folder) {
			return true
		}
	}
	return false
}

func isDataFolder(data, folder string) bool {
	server, _ := datadir.LastAnnounced(folder)
	_, err := os.Stat(datadir.DatabaseIn(folder))
	return server.Admin != "" || err == nil || SameFile(folder, data)
}

// SameFile reports whether two paths name the same file. The file need not exist.
func SameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	if errA == nil && errB == nil {
		return os.SameFile(first, second)
	}

	a, errA = atomicfile.Resolve(a)
	b, errB = atomicfile.Resolve(b)
	return errA == nil && errB == nil && a == b
}
