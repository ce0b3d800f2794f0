// Package atomicfile replaces files so that a crash or a power failure leaves the old contents or the new ones.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// Write gives a file new contents, atomically and durably. It follows symbolic links, and writes directly to a pipe or a device.
func Write(path string, contents []byte, mode fs.FileMode) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return os.WriteFile(path, contents, mode)
	}

	path, err := Resolve(path)
	if err != nil {
		return err
	}
	folder := filepath.Dir(path)
	if err := renameio.WriteFile(path, contents, mode, renameio.WithTempDir(folder)); err != nil {
		return err
	}
	return SyncFolder(folder)
}

// Resolve returns the absolute path of the file that a write to path reaches. The file need not exist, but its folder must.
// Renaming onto the result keeps the symbolic links that lead there.
func Resolve(path string) (string, error) {
	if !filepath.IsAbs(path) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = here + "/" + path // Join would remove a ".." that follows a link
	}
	target, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return target, err
	}

	folder, name := filepath.Split(path)
	if folder, err = filepath.EvalSymlinks(folder); err != nil {
		return "", err
	}
	path = filepath.Join(folder, name)

	// Follow a link to a missing file. A link to a pipe, such as /dev/stdout, has no path to follow.
	link, _ := os.Readlink(path)
	if _, err := os.Stat(path); err == nil || link == "" {
		return path, nil
	}
	if !filepath.IsAbs(link) {
		link = folder + "/" + link
	}
	return Resolve(link)
}

// SyncFolder makes the entries of a folder survive a power failure.
func SyncFolder(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}
