package abuse

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"likectl/pkg/likes"
)

// Device is the SHA-256 of a client's device id. Hashing gives keys a fixed
// size, and keeps raw ids out of lists and logs.
type Device [sha256.Size]byte

// MaxDevice is the maximum length of a device name, in bytes.
const MaxDevice = 128

// devicePrefix is the prefix of the strings that [Device.String] returns.
const devicePrefix = "sha256:"

// ParseDevice hashes a device name. It returns ErrInvalid unless the name consists
// of 1 to MaxDevice visible ASCII characters.
func ParseDevice(name string) (Device, error) {
	if len(name) < 1 || len(name) > MaxDevice {
		return Device{}, likes.Errorf(likes.ErrInvalid, "%d characters, want 1 to %d", len(name), MaxDevice)
	}
	for i := range len(name) {
		if name[i] <= ' ' || name[i] > '~' {
			return Device{}, likes.Errorf(likes.ErrInvalid, "the byte %#x at %d: want visible ASCII characters", name[i], i)
		}
	}
	return sha256.Sum256([]byte(name)), nil
}

// String returns "sha256:" and 64 hexadecimal digits, as used in lists and
// scorer requests. It returns "" for the zero Device.
func (d Device) String() string {
	if d == (Device{}) {
		return ""
	}
	return devicePrefix + hex.EncodeToString(d[:])
}

// listedDevice parses a device in the reputation list. The text is either the device's hash or its name.
func listedDevice(text string) (d Device, err error) {
	digits, hashed := strings.CutPrefix(text, devicePrefix)
	if !hashed {
		return ParseDevice(text)
	}
	if len(digits) != hex.EncodedLen(len(d)) {
		return d, likes.Errorf(likes.ErrInvalid, "%d digits after %s, want %d", len(digits), devicePrefix, hex.EncodedLen(len(d)))
	}
	if _, err := hex.Decode(d[:], []byte(digits)); err != nil {
		return Device{}, likes.Errorf(likes.ErrInvalid, "want hexadecimal digits after %s", devicePrefix)
	}
	return d, nil
}
