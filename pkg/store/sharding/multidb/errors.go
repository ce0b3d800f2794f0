package multidb

import (
	"errors"
	"fmt"
	"strings"

	"likectl/pkg/likes"
)

// readError combines the databases' read errors.
func (s *Store) readError(parts []part, errs []error) error {
	var failed []error
	for i, err := range errs {
		if err != nil {
			failed = append(failed, s.wrapDBError(parts[i].database, err))
		}
	}
	return errors.Join(failed...)
}

// writeError combines the errors of a write to several databases. It returns ErrUncertain if the write failed but
// some database may have applied its part.
func (s *Store) writeError(what string, parts []part, errs []error) error {
	var failed, uncertain int
	var first error
	var texts []string
	for i, err := range errs {
		if err == nil {
			continue
		}
		failed++
		if errors.Is(err, likes.ErrUncertain) {
			uncertain++
		}
		if first == nil {
			first = s.wrapDBError(parts[i].database, err)
		}
		texts = append(texts, fmt.Sprintf("database %d: %v", parts[i].database, err))
	}
	switch {
	case failed == 0:
		return nil
	case len(parts) == 1, failed == len(parts) && uncertain == 0:
		return first
	}
	return likes.Errorf(likes.ErrUncertain, "%s: %d of %d databases have applied their part, of %d it is not known, the others have applied nothing: %s",
		what, len(parts)-failed, len(parts), uncertain, strings.Join(texts, "; "))
}
