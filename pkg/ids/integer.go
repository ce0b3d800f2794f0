package ids

import (
	"fmt"
	"strings"

	"likectl/pkg/likes"
)

// ParseInteger is [likes.ParseID] for an id that a user gave. If it would be a valid text id, the error names the setting.
func ParseInteger[T ~string | ~[]byte](kind Kind, text T) (int64, error) {
	id, err := likes.ParseID(text)
	if err == nil || Check(string(text)) != nil {
		return id, err
	}
	variable := "LIKECTL_IDS_" + strings.ToUpper(kind.String())
	return 0, fmt.Errorf("%w; for text ids, set ids.%s to text (%s=text) before the store has data", err, kind, variable)
}
