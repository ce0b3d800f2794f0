package changes

import (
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

// checkEndFile expires the cursors if the database or its folder was restored from a copy.
func (f *Feed) checkEndFile(ctx context.Context) error {
	h, err := f.head(ctx)
	if err != nil || f.EndFile == "" {
		return err
	}
	var saved endFile
	endFiles.Lock()
	text, _ := os.ReadFile(f.EndFile) // a missing or torn file shows nothing
	found, created := json.Unmarshal(text, &saved) == nil, createdAt(f.EndFile)
	endFiles.Unlock()
	if found && saved.Created != created {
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
	end := f.seen.Load()
	if f.EndFile == "" || end == nil || *end == f.savedEnd {
		return
	}
	next := f.EndFile + ".new"
	err := os.WriteFile(next, nil, 0o600)
	if text, _ := json.Marshal(endFile{*end, createdAt(next)}); err == nil {
		err = os.WriteFile(next, text, 0o600)
	}
	if err == nil {
		err = os.Rename(next, f.EndFile)
	}
	if f.savedEnd = *end; err != nil {
		f.Log.Warn("the end of the change feed was not saved; webhooks may get no gap if the data folder is restored", "error", err)
	}
}
