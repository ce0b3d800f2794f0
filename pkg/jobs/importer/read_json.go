package importer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"likectl/pkg/likes"
)

// jsonTable reads rows from JSON. JSON Lines are read line by line, so a broken line can be skipped. Arrays and
// indented objects are read as a stream, because their values may span lines.
type jsonTable struct {
	objects
	lines *lines
	text  []byte // the current row, for error messages

	stream *json.Decoder // nil for JSON Lines
	window *window
	array  bool
	opened bool
	value  json.RawMessage
	n      int64

	seen [numFields]bool
}

func openJSON(in *lines, shape jsonShape, s *schema) *jsonTable {
	t := &jsonTable{objects: objects{schema: s, keys: make(map[string]field)}, lines: in, array: shape == arrayOfObjects}
	if t.array || shape == indentedObjects {
		t.window = &window{r: in.buf}
		t.stream = json.NewDecoder(t.window)
	}
	return t
}

func (t *jsonTable) at(err error) *LineError {
	if t.stream != nil {
		return &LineError{Line: t.n, Err: err, ofRecord: true}
	}
	return &LineError{Line: t.lines.n, Err: err}
}

func (t *jsonTable) next(r *record) error {
	text, err := t.nextText()
	t.text = text
	if errors.Is(err, io.EOF) && len(t.names) > 0 {
		// A member that --columns, --map or --where names must appear in at least one object.
		if err := t.schema.checkGiven(t.seen, t.names); err != nil {
			return likes.Errorf(ErrRefused, "%w", err)
		}
	}
	if err != nil {
		return err
	}
	if err := t.parse(text, r); err != nil {
		return t.at(err)
	}
	for f := range r {
		t.seen[f] = t.seen[f] || r[f] != nil
	}
	if t.list != "" {
		return t.at(t.errList())
	}
	// A row that --where filters out does not need the required fields.
	if err := t.schema.checkRequired(t.seen, t.names); err != nil && t.schema.rules.meets(r) {
		return t.at(t.explainMissing(err))
	}
	return nil
}

func (t *jsonTable) nextText() ([]byte, error) {
	for t.stream == nil {
		line, err := t.lines.next()
		if errors.Is(err, ErrLineTooLong) {
			if t.lines.n == 1 {
				err = fmt.Errorf("%w; %s", err, wrappedAdvice)
			}
			return nil, t.at(err)
		}
		if err != nil || !isDecoration(line) && !isComment(line) {
			return line, err
		}
	}
	t.window.left = 2 * t.lines.buf.Size()
	err := t.nextValue()
	var syntax *json.SyntaxError
	switch {
	case errors.Is(err, ErrLineTooLong):
		return nil, refuse(t.at(fmt.Errorf("%w; %s", err, wrappedAdvice)))
	case errors.As(err, &syntax), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF) && t.opened:
		return nil, refuse(t.at(errJSON(err)))
	default:
		return t.value, err
	}
}

// nextValue decodes the next row. The input may have several arrays, such as the concatenated pages of an API
// response.
func (t *jsonTable) nextValue() error {
	for t.array && (!t.opened || !t.stream.More()) {
		token, err := t.stream.Token()
		if err != nil {
			return err
		}
		if t.opened = token == json.Delim('['); !t.opened && token != json.Delim(']') {
			return refuse(t.at(errors.New("something other than an array follows the array")))
		}
	}
	t.n++
	err := t.stream.Decode(&t.value)
	if errors.Is(err, io.EOF) {
		t.n--
	}
	return err
}

// window is the reader that feeds the JSON decoder. It limits how many bytes the decoder can read for one value, and
// replaces comments with spaces.
type window struct {
	r        io.Reader
	left     int
	comments commentFilter
}

func (w *window) Read(p []byte) (int, error) {
	if w.left == 0 {
		return 0, ErrLineTooLong
	}
	n, err := w.r.Read(p[:min(len(p), w.left)])
	w.left -= n
	for i, c := range p[:n] {
		if w.comments.hides(c) {
			p[i] = ' '
		}
	}
	return n, err
}
