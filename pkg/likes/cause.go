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

// ByRetraction marks a reaction that a moderator took back. It is ByImport with a flag, because earlier releases and
// their clients know only four causes. The flag is not 4, which the stored feed uses for erased users.
const ByRetraction = ByImport | 8

// String returns the cause's name in the change feed.
func (c Cause) String() string { return [...]string{"request", "import", "merge", "erasure"}[c&3] }
