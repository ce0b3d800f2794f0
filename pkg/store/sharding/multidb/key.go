package multidb

import (
	"sync"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// OneKey checks that all databases hash erased users with the same key.
type OneKey struct {
	mu   sync.Mutex
	hash store.UserHash // the hash of user 1; zero until a database has responded
}

// Accept returns ErrInvalid if a database's hash of user 1 differs from the first one seen.
func (k *OneKey) Accept(hash store.UserHash) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.hash == (store.UserHash{}) {
		k.hash = hash
	}
	if k.hash != hash {
		return likes.Errorf(likes.ErrInvalid, "it has another key for the hashes of erased users than the other databases: "+
			"users erased in one could be liked for in the other; nothing was changed; `likectl schema up` gives a new database the key")
	}
	return nil
}
