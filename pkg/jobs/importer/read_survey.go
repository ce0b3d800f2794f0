package importer

import (
	"cmp"
	"errors"
	"io"
)

// Survey makes a first pass over an input, so that a bad or ambiguous one is refused before anything is written. With skip,
// it passes over bad rows. It returns c with the number of rows, and with the order of day and month that the dates show.
// The caller then reads the input again with [OpenReader].
func Survey(src io.Reader, c ReaderConfig, skip bool) (ReaderConfig, error) {
	r, err := openReader(src, c, 0)
	if err != nil {
		return c, err
	}
	return r.survey(skip)
}

// SurveyRows is like [Survey] for a source other than a file.
func SurveyRows(rows Rows, c ReaderConfig, skip bool) (ReaderConfig, error) {
	r, err := newReader(c, 0, func(s *schema) (table, error) { return openRows(rows, s) })
	if err != nil {
		return c, err
	}
	return r.survey(skip)
}

func (r *Reader) survey(skip bool) (ReaderConfig, error) {
	c := r.config
	var undecided error
	for {
		_, err := r.read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			c.Rows++
			continue
		}

		var bad *LineError
		failure := r.classifyError(err)
		switch {
		case errors.Is(err, errDateOrder): // a later date may show the order of day and month
			c.Rows++
			undecided = cmp.Or(undecided, failure)
		case !errors.As(failure, &bad):
			return c, failure
		case !skip:
			bad.InRow = true
			return c, bad
		}
	}

	if r.times.order == AnyTime {
		return c, undecided
	}
	c.TimeFormat = cmp.Or(c.TimeFormat, r.times.order)
	return c, nil
}
