package export

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"likectl/pkg/base/fileio"
	"likectl/pkg/likes"
)

// Limits on a salt's lifetime. With a shorter lifetime, the salt could expire while an export is retried. A longer
// lifetime would make rotation pointless.
const (
	MinRotation = time.Hour
	MaxRotation = 10 * 365 * 24 * time.Hour
)

// CheckRotation returns ErrInvalid unless a salt's lifetime is between MinRotation and MaxRotation.
func CheckRotation(after time.Duration) error {
	if after < MinRotation || after > MaxRotation {
		return likes.Errorf(likes.ErrInvalid, "a salt is replaced after %v, want 1h to 3650d", after)
	}
	return nil
}

// saltFile is a salt on disk.
type saltFile struct {
	Salt string    `json:"salt"`
	Made time.Time `json:"made_at"`
}

// maxFile limits a salt file's size.
const maxFile = 1 << 10

// OpenSalt returns the salt stored in a file, and reports whether the salt is new. If the file is missing, OpenSalt
// creates it with mode 0600. If the salt has reached the given age, OpenSalt replaces it. Concurrent callers are
// serialized by flock, and get the same salt.
//
// A new salt overwrites the old one in place, to destroy it. File systems and snapshots may still keep copies.
func OpenSalt(path string, after time.Duration, now time.Time) (salt Salt, made bool, err error) {
	if err := CheckRotation(after); err != nil {
		return Salt{}, false, err
	}
	// O_NONBLOCK avoids blocking on a FIFO. The file type is checked below.
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_NONBLOCK, 0o600)
	if errors.Is(err, os.ErrPermission) || errors.Is(err, syscall.EROFS) {
		// A read-only file, such as a mounted secret, can be used until its salt expires.
		if readOnly, readErr := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0); readErr == nil {
			f, err = readOnly, nil
		}
	}
	if err != nil {
		return Salt{}, false, fmt.Errorf("open salt file: %w", err)
	}
	salt, made, err = load(f, after, now)
	if err := errors.Join(err, f.Close()); err != nil {
		return Salt{}, false, fmt.Errorf("salt file %s: %w", path, err)
	}
	return salt, made, nil
}

func load(f *os.File, after time.Duration, now time.Time) (Salt, bool, error) {
	if err := check(f); err != nil {
		return Salt{}, false, err
	}
	if err := flock(f); err != nil {
		return Salt{}, false, err
	}
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return Salt{}, false, err
	}
	if len(text) > 0 {
		salt, err := parse(text)
		if err != nil {
			return Salt{}, false, fmt.Errorf("%w; nothing was changed: restore it from a copy, or remove it to get a new salt, which changes every pseudonym", err)
		}
		age := now.Sub(salt.Made)
		if age < 0 {
			return Salt{}, false, fmt.Errorf("its salt was created at %s, which is in the future; correct this machine's clock, or remove the file to get a new salt", salt.Made.Format(time.RFC3339))
		}
		if age < after {
			return salt, false, nil
		}
	}
	salt := NewSalt(now)
	if err := write(f, salt); err != nil {
		return Salt{}, false, fmt.Errorf("a new salt is due and could not be saved; make the file writable, or replace it with a new salt file: %w", err)
	}
	return salt, true, nil
}

// check rejects a file that other users may have read, because the salt reveals the ids behind pseudonyms.
func check(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if mode := info.Mode(); !mode.IsRegular() {
		return fmt.Errorf("it is not a regular file (%s)", mode)
	} else if fileio.Exposed(f.Name(), info) {
		return fmt.Errorf("its mode is %04o, so other users may have read the salt, which turns pseudonyms back into ids; "+
			"remove it to get a new one, or chmod 600 it if nobody else has been on this machine", mode.Perm())
	}
	return nil
}

func parse(text []byte) (Salt, error) {
	var file saltFile
	if err := json.Unmarshal(text, &file); err != nil {
		return Salt{}, fmt.Errorf("it is not a salt file: %w", err)
	}
	key, err := hex.DecodeString(file.Salt)
	if err != nil || len(key) != SaltSize || file.Made.IsZero() {
		return Salt{}, errors.New("it is damaged: want a salt of 64 hex digits and made_at")
	}
	s := Salt{Made: file.Made.UTC()}
	copy(s.key[:], key)
	return s, nil
}

func write(f *os.File, s Salt) error {
	text, err := json.Marshal(saltFile{hex.EncodeToString(s.key[:]), s.Made})
	if err != nil {
		return err
	}
	text = append(text, '\n')
	if _, err := f.WriteAt(text, 0); err != nil {
		return err
	}
	if err := f.Truncate(int64(len(text))); err != nil {
		return err
	}
	return f.Sync()
}

// flock waits for an exclusive lock on f. Closing the file releases the lock.
func flock(f *os.File) error {
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX)
		if err == nil {
			return nil
		}
		if !errors.Is(err, syscall.EINTR) {
			return fmt.Errorf("lock: %w", err)
		}
	}
}
