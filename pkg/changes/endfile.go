package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"sync"
)

// An embedded database has no timeline, and no other server watches it. A file beside it takes their place. It holds
// the end of the feed, which is ahead of a restored database. It also holds its own time of creation, which no copy of
// the file shares.

type endFile struct {
	End     Cursor
	Created int64
}

// endFiles serializes the two tiers of a migration, which share the file.
var endFiles sync.Mutex

func readEndFile(path string) (saved endFile, found, copied bool) {
	endFiles.Lock()
	defer endFiles.Unlock()
	text, _ := os.ReadFile(path) // a missing or torn file shows nothing
	if err := json.Unmarshal(text, &saved); err != nil {
		return saved, false, false
	}
	return saved, true, saved.Created != createdAt(path)
}

// checkEndFile expires the cursors if the database or its folder was restored from a copy.
func (f *Feed) checkEndFile(ctx context.Context) error {
	h, err := f.head(ctx)
	if err != nil || f.EndFile == "" {
		return err
	}
	saved, found, copied := readEndFile(f.EndFile)
	if copied {
		err = f.expire(ctx, h.End.Feed)
	} else if found {
		f.seen.Store(&saved.End)
	}
	if err == nil {
		_, err = f.head(ctx)
	}
	return err
}

// saveEnd replaces the file if the feed has grown.
func (f *Feed) saveEnd() {
	endFiles.Lock()
	defer endFiles.Unlock()
	path := cmp.Or(f.EndFile, f.WitnessFile)
	end := f.seen.Load()
	if path == "" || end == nil || *end == f.savedEnd {
		return
	}
	err := writeEndFile(path, *end)
	if err != nil && !f.unsaved {
		f.Log.Warn("the end of the change feed was not saved, so a restart and a restore of the database look alike", "error", err)
	}
	f.savedEnd = *end
	f.unsaved = err != nil
}

// writeEndFile is atomic. It creates the new file first, because the content includes its creation time.
func writeEndFile(path string, end Cursor) error {
	next := path + ".new"
	if err := os.WriteFile(next, nil, 0o600); err != nil {
		return err
	}
	text, _ := json.Marshal(endFile{end, createdAt(next)}) // plain data
	if err := os.WriteFile(next, text, 0o600); err != nil {
		return err
	}
	return os.Rename(next, path)
}
