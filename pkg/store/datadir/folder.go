package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"likectl/pkg/base/fileio/atomicfile"
	"likectl/pkg/base/usageerr"
)

// Served describes the store that a data folder's last server has served.
type Served struct {
	ID string `json:"id"`
	// Postgres names the databases, without credentials. It is empty for the folder's own SQLite file.
	Postgres string `json:"postgres,omitempty"`
	// Secret is the fingerprint of an embedded store's LIKECTL_SECRET. Postgres has its own record of the secret.
	Secret string `json:"secret_fingerprint,omitempty"`
}

// ServedIn returns the path of a folder's record.
func ServedIn(folder string) string { return filepath.Join(folder, "store.json") }

// ServedEmbedded returns the record for a folder that serves its own SQLite file.
func ServedEmbedded(folder, id string, secret []byte) Served {
	if !secretInEnvironment(folder) {
		return Served{ID: id}
	}
	return Served{ID: id, Secret: Fingerprint(secret)}
}

func secretInEnvironment(folder string) bool {
	return SecretSource(folder) != SecretIn(folder)
}

// LastServed returns a folder's record, which is zero until a server has written it.
func LastServed(folder string) (s Served, err error) {
	if _, err := os.Stat(ServedIn(folder)); err != nil {
		return s, nil //nolint:nilerr // whoever needs a folder that is out of reach reports that, with better advice
	}
	text, err := os.ReadFile(ServedIn(folder))
	if err != nil {
		return s, ForOwner(err)
	}
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fmt.Errorf("read %s: %w; it holds no data, so delete it if it is damaged", ServedIn(folder), err)
	}
	return s, nil
}

// Record replaces a folder's record atomically.
func (s Served) Record(folder string) error {
	if last, err := LastServed(folder); err == nil && last == s {
		return nil
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return atomicfile.Write(ServedIn(folder), append(text, '\n'), 0o600)
}

// CheckSecret fails if a folder was served with LIKECTL_SECRET, and this process would fall back to another secret.
// During a rotation, that may be its second one, which is otherwise nil.
func CheckSecret(folder string, second []byte) error {
	last, _ := LastServed(folder) // the check below reports a damaged record
	if secretInEnvironment(folder) || second != nil && Fingerprint(second) == last.Secret {
		return nil
	}
	return RequireSameSecret(folder)
}

// RequireSameSecret is like [CheckSecret], but also fails for a changed LIKECTL_SECRET.
func RequireSameSecret(folder string) error {
	last, err := LastServed(folder)
	if err != nil || last.Secret == "" {
		return err
	}
	secret, err := LoadSecret(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if Fingerprint(secret) == last.Secret {
		return nil
	}
	return usageerr.Errorf("the data folder %s was last served with LIKECTL_SECRET, which is now unset or different, so tokens and receipts would not match; "+
		"nothing was changed; set it as before, or replace the secret with `likectl serve --adopt-secret`", folder)
}
