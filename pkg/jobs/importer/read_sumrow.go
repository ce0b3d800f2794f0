package importer

import "regexp"

// sumLabel matches the labels that reports give to the row with their sum.
var sumLabel = regexp.MustCompile(`(?i)^\s*((grand )?totals?|sum)\s*:?$`)

// sumRow finds the row of a report that adds up the other starting totals of a counter.
type sumRow struct {
	rows, sum int64
	// The largest total so far, with its item and line.
	largest int64
	item    string
	line    int64
}

func (s *sumRow) observe(item string, total, line int64) {
	if total == 0 {
		return
	}
	s.rows++
	s.sum += total
	if total > s.largest {
		s.largest = total
		s.item = item
		s.line = line
	}
}

// found also goes by the label, since a report may list only its top rows.
func (s *sumRow) found() bool {
	addsUp := s.rows > 2 && s.sum == 2*s.largest
	return addsUp || sumLabel.MatchString(s.item)
}
