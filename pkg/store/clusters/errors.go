package clusters

import (
	"errors"
	"fmt"
	"strings"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

// PartialError reports that a read of several items failed in some databases. The results from the other
// databases are valid. Entries for the failed databases are untouched and must not be used. A PartialError wraps
// all the underlying errors.
type PartialError struct {
	slots *shard.Map
	errs  []error // the error of each database, or nil if its read succeeded
}

func (e *PartialError) Error() string {
	var texts []string
	for c, err := range e.errs {
		if err != nil {
			texts = append(texts, fmt.Sprintf("database %d: %v", c, err))
		}
	}
	return strings.Join(texts, "; ")
}

// Unwrap returns the errors of the databases.
func (e *PartialError) Unwrap() []error {
	var all []error
	for _, err := range e.errs {
		if err != nil {
			all = append(all, err)
		}
	}
	return all
}

// readError combines the databases' read errors.
func (s *Store) readError(parts []part, errs []error) error {
	if len(s.dbs) == 1 {
		return errors.Join(errs...)
	}
	var partial *PartialError
	for i, err := range errs {
		if err == nil {
			continue
		}
		if partial == nil {
			partial = &PartialError{slots: s.slots, errs: make([]error, len(s.dbs))}
		}
		partial.errs[parts[i].cluster] = err
	}
	if partial == nil {
		return nil
	}
	return partial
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
			first = s.wrapDBError(parts[i].cluster, err)
		}
		texts = append(texts, fmt.Sprintf("database %d: %v", parts[i].cluster, err))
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
