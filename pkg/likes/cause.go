package likes

// Cause says why an edge is written. Only the change feed uses it.
type Cause uint8

// The causes. They are stored in two bits.
const (
	ByRequest Cause = iota
	ByImport
	ByMerge
	ByErasure
)

// String returns the cause's name in the change feed.
func (c Cause) String() string { return [...]string{"request", "import", "merge", "erasure"}[c&3] }
