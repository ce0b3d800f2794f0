package substitute

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// This file knows the layout in which kfake stores a log. kfake takes a lost file for an empty log, and restarts a partition
// at offset 0 once all its records have expired.

const (
	snapshotName = "snapshot.json"
	// expiredName is the file with the offset at which an empty partition continues. likectl writes it, not kfake.
	expiredName = "expired"
)

type snapshot struct {
	End      int64     `json:"high_watermark"`
	First    int64     `json:"log_start_offset"`
	Segments []segment `json:"segments"`
}

type segment struct {
	Base int64 `json:"base_offset"`
	Size int64 `json:"size"`
}

// partition is the path of a partition's folder, which ends in TOPIC-NUMBER.
type partition string

func partitionsIn(dir string) (all []partition) {
	entries, _ := os.ReadDir(filepath.Join(dir, "partitions")) // a new log has none
	for _, entry := range entries {
		if entry.IsDir() && strings.Contains(entry.Name(), "-") {
			all = append(all, partition(filepath.Join(dir, "partitions", entry.Name())))
		}
	}
	return all
}

func (p partition) name() (topic string, number int32) {
	name := filepath.Base(string(p))
	dash := strings.LastIndex(name, "-")
	n, _ := strconv.ParseInt(name[dash+1:], 10, 32)
	return name[:dash], int32(n)
}

func (p partition) file(name string) string { return filepath.Join(string(p), name) }

func (p partition) segmentFile(base int64) string { return p.file(fmt.Sprint(base, ".dat")) }

func (p partition) hasRecords() (bool, error) {
	entries, err := os.ReadDir(string(p))
	return slices.ContainsFunc(entries, func(entry fs.DirEntry) bool {
		return filepath.Ext(entry.Name()) == ".dat" && sizeOf(p.file(entry.Name())) > 0
	}), err
}

func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// expiredAt returns the offset in the file expiredName, or 0.
func (p partition) expiredAt() (offset int64) {
	_ = readJSON(p.file(expiredName), &offset)
	return offset
}

// keepOffset makes an empty partition continue at its saved offset. It writes a snapshot and an empty segment, because kfake
// ignores a snapshot without a segment.
func (p partition) keepOffset() error {
	offset := p.expiredAt()
	if offset == 0 {
		return nil
	}
	used, err := p.hasRecords()
	if err != nil || used {
		return err
	}
	if err := os.WriteFile(p.segmentFile(offset), nil, 0o600); err != nil {
		return err
	}
	return writeJSON(p.file(snapshotName), snapshot{End: offset, First: offset, Segments: []segment{{Base: offset}}})
}

// Check fails if the log in dir has lost a file that it needs. It changes nothing.
func Check(dir string) error {
	lost := lostFile(dir)
	if lost == "" {
		return nil
	}
	return fmt.Errorf("%s is missing or damaged, and the log may hold likes that are not in the database yet; "+
		"put the file back, or delete the folder %s to go on without them", lost, dir)
}

// lostFile returns the path of a needed file that is missing or damaged, or "".
func lostFile(dir string) string {
	partitions := partitionsIn(dir)
	required := []string{"meta.json", "topics.json"}
	optional := []string{"broker_configs.json", "acls.json", "sasl.json", "quotas.json", "seq_windows.json"}
	for _, name := range slices.Concat(required, optional) {
		path := filepath.Join(dir, name)
		err := readJSON(path, new(any))
		needed := len(partitions) > 0 && slices.Contains(required, name)
		missing := needed && errors.Is(err, fs.ErrNotExist)
		if missing || errors.As(err, new(*json.SyntaxError)) {
			return path
		}
	}
	for _, p := range partitions {
		var saved snapshot
		_ = readJSON(p.file(snapshotName), &saved) // kfake does without it
		for _, s := range saved.Segments {
			indexed := sizeOf(p.file(fmt.Sprint(s.Base, ".idx"))) > 0 // an expired segment has no index either
			if s.Size > 0 && indexed && sizeOf(p.segmentFile(s.Base)) == 0 {
				return p.segmentFile(s.Base)
			}
		}
	}
	return ""
}

func readJSON(path string, value any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, value)
}

func writeJSON(path string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}
