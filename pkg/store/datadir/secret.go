package datadir

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"likectl/pkg/access/auth"
	"likectl/pkg/base/fileio"
	"likectl/pkg/base/fileio/atomicfile"
)

// SecretSize is the length of the secret in bytes. The secret is the HMAC-SHA-256 key that signs tokens.
const SecretSize = 32

// Secret loads a data folder's secret. It creates the folder and the secret if they
// are missing. It takes no lock, so tokens can be minted while a server runs. If
// several calls race to create the secret, they all return the same one.
//
// Here and in the rest of the package, the variable LIKECTL_SECRET takes the place of the file.
func Secret(path string) ([]byte, error) {
	path, err := create(path)
	if err != nil {
		return nil, err
	}
	return loadOrCreate(path)
}

// LoadSecret is like [Secret], but returns [fs.ErrNotExist] instead of creating
// a missing secret.
func LoadSecret(path string) ([]byte, error) {
	if secret, err := auth.SecretFromEnv(); secret != nil || err != nil {
		return secret, err
	}
	secret, err := loadSecret(filepath.Join(path, secretName))
	if errors.Is(err, fs.ErrNotExist) {
		if abs, e := filepath.Abs(path); e == nil {
			path = abs
		}
		err = &noSecretError{path}
	}
	return secret, err
}

type noSecretError struct{ path string }

func (e *noSecretError) Error() string {
	return fmt.Sprintf("no secret in %s; name the server's data folder with --data, set LIKECTL_SECRET, or start `likectl serve --data %s` first", e.path, e.path)
}

func (e *noSecretError) Unwrap() error { return fs.ErrNotExist }

// Fingerprint returns 16 hex digits that identify a secret without revealing it.
func Fingerprint(secret []byte) string {
	h := hmac.New(sha256.New, secret)
	h.Write([]byte("likectl fingerprint"))
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// SecretSource names where the secret comes from, for a message: the folder's file, or the variable.
func SecretSource(path string) string {
	if secret, err := auth.SecretFromEnv(); secret != nil || err != nil {
		return auth.SecretVariable
	}
	return SecretIn(path)
}

// RetireSecret renames the folder's secret if it is none of those in use, so that no later start or restore accepts its
// tokens again. It returns the new name, or "" if there was nothing to rename.
func RetireSecret(path string, inUse ...[]byte) (string, error) {
	own, _ := loadSecret(SecretIn(path)) // nothing uses a file that cannot be read
	if own == nil || slices.ContainsFunc(inUse, func(secret []byte) bool { return hmac.Equal(secret, own) }) {
		return "", nil
	}

	retired := SecretIn(path) + ".retired-" + Fingerprint(own)
	return retired, os.Rename(SecretIn(path), retired)
}

func loadOrCreate(dir string) ([]byte, error) {
	if secret, err := auth.SecretFromEnv(); secret != nil || err != nil {
		return secret, err
	}
	path := filepath.Join(dir, secretName)
	secret, err := loadSecret(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return secret, err
	}
	if err := createSecret(path); err != nil {
		return nil, fmt.Errorf("create secret %s: %w", path, err)
	}
	return loadSecret(path)
}

// loadSecret reads the secret file. It rejects a file that other users can read or
// that has the wrong length, since either could let an attacker forge tokens.
func loadSecret(path string) ([]byte, error) {
	// O_NONBLOCK avoids blocking on a FIFO. The file type is checked below.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("load secret: %w", ForOwner(err))
	}
	secret, err := readSecret(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("load secret %s: %w", path, err)
	}
	return secret, nil
}

func readSecret(f *os.File) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if mode := info.Mode(); !mode.IsRegular() {
		return nil, fmt.Errorf("it is not a regular file (%s); move it away and a new secret is made", mode)
	} else if fileio.Exposed(f.Name(), info) {
		return nil, fmt.Errorf("its mode is %04o, so other users may have read it and can sign tokens; "+
			"delete it to get a new one (existing tokens stop working, erasure receipts can no longer be verified), or chmod 600 it if nobody else has been on this machine; "+
			"in a pod, mount the Secret with defaultMode 0440 and an fsGroup",
			mode.Perm())
	}

	const longestText = 256
	content, err := io.ReadAll(io.LimitReader(f, longestText))
	if err != nil || len(content) == SecretSize {
		return content, err
	}
	if secret := auth.ParseSecret(string(content)); secret != nil {
		return secret, nil
	}
	return nil, fmt.Errorf("it does not have %d bytes but %d, and is no secret in hex or base64; put it back from a backup, "+
		"or delete it to get a new one (existing tokens stop working, erasure receipts can no longer be verified)", SecretSize, info.Size())
}

// createSecret writes a new secret to a temporary file and hard-links that file to path. The link is atomic, and keeps
// any secret that another process has just created. A rename would replace that secret. Writing to path directly with
// O_EXCL could let another process read an incomplete file.
func createSecret(path string) (err error) {
	dir := filepath.Dir(path)
	tmp, err := os.CreateTemp(dir, secretName+".new-*") // with mode 0600
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(tmp.Name())) }()
	secret := make([]byte, SecretSize)
	if _, err := rand.Read(secret); err != nil {
		return errors.Join(err, tmp.Close())
	}
	_, err = tmp.Write(secret)
	if err := errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	if err := os.Link(tmp.Name(), path); err != nil && !exists(err) {
		return err
	}
	return atomicfile.SyncFolder(dir)
}
