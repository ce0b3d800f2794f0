package reconcile

// The kinds of drift. Edges and counters change in one transaction, so drift always has an external cause, such as
// manual SQL, a partial restore or corruption.
const (
	// Missing: the counter's row is gone.
	Missing = "missing"
	// Excess: the counter is greater than the number of its edges. It was raised, or edges were removed.
	Excess = "excess"
	// Deficit: the counter is less than the number of its edges. It was lowered, or edges were added.
	Deficit = "deficit"
)

// Causes lists the kinds of drift.
func Causes() []string { return []string{Missing, Excess, Deficit} }

// Cause classifies a drift.
func (f Found) Cause() string {
	switch {
	case f.Missing:
		return Missing
	case f.Difference() < 0:
		return Excess
	default:
		return Deficit
	}
}
