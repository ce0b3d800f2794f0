package doctor

// Count returns the number of findings in a state.
//
// Deprecated: range over Findings.
func (r *Report) Count(s State) (n int) {
	for _, f := range r.Findings {
		if f.State == s {
			n++
		}
	}
	return n
}
