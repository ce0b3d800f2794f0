package backup

import (
	"cmp"
	"encoding/hex"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/store/datadir"
)

// maxPause is how far the time between two backups may exceed their retention. A longer pause counts as a jump of the clock.
const maxPause = 30 * 24 * time.Hour

// Expiry lists the paths of a folder's dated files that are outside the retention, grouped by why they are deleted or kept.
type Expiry struct {
	Expired []string
	// LastOfOthers has the newest backup of each other store, which may be all that is left of it.
	LastOfOthers []string
	// BeforeJump has the files that would expire only through a jump of the clock.
	BeforeJump []string
	// Future has the files that were dated by a clock that was ahead.
	Future []string
}

// Store returns the identity of the store that was backed up.
func (h Header) Store() string {
	key, _ := hex.DecodeString(h.HashKey) // checked with the header
	return cmp.Or(h.Identity, datadir.Fingerprint(key))
}

type datedFile struct {
	path, store string
	began       time.Time
}

// FindExpired finds the files in a folder that a backup of store, made now, replaces. If store is empty, FindExpired uses the
// store of the newest backup.
func FindExpired(folder, store string, now time.Time, keep time.Duration) (e Expiry, _ error) {
	paths, err := DatedBefore(folder, now.AddDate(10_000, 0, 0))
	if err != nil {
		return e, err
	}
	var files []datedFile
	for _, path := range paths {
		began, _ := dateOf(filepath.Base(path))
		files = append(files, datedFile{path: path, store: storeOf(path, began), began: began})
	}
	backups := slices.DeleteFunc(slices.Clone(files), func(f datedFile) bool { return f.store == "" })
	others := lastOfOthers(backups, store)
	steady := steadyTime(backups, now, keep)
	for _, f := range files {
		switch {
		case f.began.Sub(now) > clock.MaxGap:
			e.Future = append(e.Future, f.path)
		case now.Sub(f.began) <= keep:
		case slices.Contains(others, f.path):
			e.LastOfOthers = append(e.LastOfOthers, f.path)
		case steady.Sub(f.began) <= keep:
			e.BeforeJump = append(e.BeforeJump, f.path)
		default:
			e.Expired = append(e.Expired, f.path)
		}
	}
	return e, nil
}

// lastOfOthers returns the path of the newest backup of each store other than the given one.
func lastOfOthers(backups []datedFile, store string) []string {
	last := map[string]string{}
	var newest string
	for _, f := range backups {
		last[f.store] = f.path
		newest = f.store
	}
	delete(last, cmp.Or(store, newest))
	return slices.Collect(maps.Values(last))
}

// steadyTime returns now or, if the clock has jumped recently, the time of the last backup before the jump. It is like
// [clock.Steady], with the backups as the readings of the clock.
func steadyTime(backups []datedFile, now time.Time, keep time.Duration) time.Time {
	next := now
	for _, f := range slices.Backward(backups) {
		switch {
		case f.began.After(now):
		case now.Sub(next) >= clock.Probation:
			return now
		case next.Sub(f.began)-keep > maxPause:
			return f.began
		default:
			next = f.began
		}
	}
	return now
}

// storeOf returns the identity of the store in a backup file, or "" for a partial file or one that is no backup. A backup that
// cannot be read counts as a store of its own.
func storeOf(path string, began time.Time) string {
	if filepath.Base(path) != DatedName(began) {
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return path
	}
	defer func() { _ = file.Close() }()
	d, err := openDecoder(file)
	if err != nil {
		return path
	}
	defer d.zip.Close()
	_ = d.header() // a later format has its key too
	if d.summary.Header.HashKey == "" {
		return ""
	}
	return d.summary.Header.Store()
}
