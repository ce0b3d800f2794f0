package importer

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"likectl/pkg/base/fileio"
)

// MaxLine is the longest line or record in bytes. The bound keeps a file without
// line ends from filling the memory.
const MaxLine = 64 << 10

// maxItemRow replaces MaxLine for items, whose table often includes the text of each post.
const maxItemRow = 4 << 20

// ErrLineTooLong means that a line exceeds MaxLine bytes.
var ErrLineTooLong = fmt.Errorf("it is longer than %d bytes", MaxLine)

// maxSkipped is how many bytes to read in search of the end of an oversized line. Without a limit, an endless stream
// with no line break would be read forever.
const maxSkipped = 64 << 20

const utf8BOM = "\xef\xbb\xbf"

// startsWith reports whether the unread input begins with magic. It consumes nothing.
func startsWith(buf *bufio.Reader, magic string) bool {
	head, _ := buf.Peek(len(magic)) // the next read reports any error
	return string(head) == magic
}

// decompress wraps buf in a decompressor if the input is compressed. It checks the first bytes, because a pipe has
// no file extension.
func decompress(buf *bufio.Reader) (*bufio.Reader, error) {
	var plain io.Reader
	var err error
	switch {
	case startsWith(buf, "\x1f\x8b"):
		plain, err = gzip.NewReader(buf)
	case startsWith(buf, "\x28\xb5\x2f\xfd"):
		// Without concurrency the decoder starts no goroutine and needs no Close.
		plain, err = zstd.NewReader(buf, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
	case startsWith(buf, "BZh"):
		plain = bzip2.NewReader(buf)
	case startsWith(buf, "PK\x03\x04"), startsWith(buf, "\xd0\xcf\x11\xe0"):
		return nil, errors.New("it is a spreadsheet workbook or a ZIP archive; save the sheet as CSV, or unpack the archive")
	case startsWith(buf, "\xfd7zX"):
		return nil, errors.New("it is compressed with xz; pipe it through xzcat")
	default:
		return buf, nil
	}
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	return bufio.NewReaderSize(plain, MaxLine), nil
}

// checkNotArchive rejects archives and other container formats.
func checkNotArchive(buf *bufio.Reader) error {
	const tarMagicAt = 257
	_, _ = buf.Peek(1)                            // the next read reports any error
	switch head, _ := buf.Peek(buf.Buffered()); { // use only buffered bytes, to avoid blocking on a pipe
	case len(head) > tarMagicAt && bytes.HasPrefix(head[tarMagicAt:], []byte("ustar")) && head[tarMagicAt-1] == 0:
		return errors.New("it is a tar archive; unpack it, or pipe one of its files from tar -xOf ARCHIVE FILE")
	case bytes.HasPrefix(head, []byte("SQLite format 3\x00")):
		return errors.New("it is a SQLite database; pipe its rows from sqlite3 -csv -header FILE 'select …'")
	case bytes.HasPrefix(head, []byte("PGDMP")):
		return errors.New("it is a Postgres dump; restore it, and read the table with --from and --query")
	default:
		return nil
	}
}

// decode returns the input as UTF-8. It does not convert code pages such as Latin-1. Their digits and separators are the
// same bytes as in UTF-8, and a text id that is not valid UTF-8 is rejected later.
func decode(raw *bufio.Reader) (*bufio.Reader, error) {
	buf := bufio.NewReaderSize(fileio.DecodeText(raw), MaxLine)

	// Decode all that has arrived, for the checks of the format, which must not wait for a pipe.
	head, err := buf.Peek(4) // the next read reports any error
	hasNUL := bytes.IndexByte(head, 0) >= 0
	for err == nil && raw.Buffered() > 0 {
		_, err = buf.Peek(buf.Buffered() + 1)
	}

	if hasNUL {
		return nil, errors.New("it has NUL bytes, as UTF-32 has, or UTF-16 without a byte order mark; save it as UTF-8")
	}
	return buf, nil
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// lines splits text into numbered lines that end in LF, CRLF or CR.
type lines struct {
	buf     *bufio.Reader
	n       int64 // 1-based number of the line that was returned last
	afterCR bool
	inLong  bool     // true while the rest of an oversized line is still unread
	back    [][]byte // lines that were read ahead
}

// next returns the next line that is not blank; see [lines.raw].
func (l *lines) next() ([]byte, error) {
	for {
		line, err := l.raw()
		if err != nil {
			return nil, err
		}
		// Concatenated files may each have a byte order mark, and DOS files may end with Ctrl-Z.
		line = bytes.TrimSuffix(bytes.TrimPrefix(line, []byte(utf8BOM)), []byte{0x1a})
		if len(bytes.TrimSpace(line)) > 0 {
			return line, nil
		}
	}
}

// unread gives back the lines that were read last, to be read again.
func (l *lines) unread(ahead ...[]byte) {
	l.n -= int64(len(ahead))
	l.back = append(ahead, l.back...)
}

// raw returns the next line without its line ending. The slice is valid until the next call. After ErrLineTooLong,
// the next call skips the rest of the oversized line.
func (l *lines) raw() (line []byte, err error) {
	if len(l.back) > 0 {
		line, l.back = l.back[0], l.back[1:]
		l.n++
		return line, nil
	}
	for skipped := 0; l.inLong; skipped += l.buf.Size() {
		if skipped > maxSkipped {
			return nil, refuse(&LineError{Line: l.n, Err: fmt.Errorf("it has not ended after %d MiB, so the input is not a table", maxSkipped>>20)})
		}
		if _, err := l.scan(); err != nil && !errors.Is(err, ErrLineTooLong) {
			return nil, err
		}
	}
	if line, err = l.scan(); err == nil || l.inLong {
		l.n++
	}
	return line, err
}

// scan reads up to the next line end, or returns ErrLineTooLong when the buffer is full.
func (l *lines) scan() ([]byte, error) {
	if l.afterCR && startsWith(l.buf, "\n") {
		_, _ = l.buf.Discard(1) // discarding buffered bytes cannot fail
	}
	l.afterCR, l.inLong = false, false
	for end := 0; ; {
		data, err := l.buf.Peek(max(l.buf.Buffered(), end+1))
		for end < len(data) && data[end] != '\n' && data[end] != '\r' {
			end++
		}
		switch {
		case end < len(data):
			l.afterCR = data[end] == '\r'
			_, _ = l.buf.Discard(end + 1)
		case errors.Is(err, io.EOF) && end > 0: // the last line may lack a newline
			_, _ = l.buf.Discard(end)
		case errors.Is(err, bufio.ErrBufferFull):
			_, _ = l.buf.Discard(end)
			l.inLong = true
			return nil, ErrLineTooLong
		case err != nil:
			return nil, err
		default:
			continue
		}
		return data[:end], nil
	}
}

// stickyReader is a reader that keeps returning its first error. Otherwise a Peek could consume the error, and the next
// read would miss it.
type stickyReader struct {
	r   io.Reader
	err error
}

func (s *stickyReader) Read(p []byte) (n int, err error) {
	if s.err == nil {
		n, s.err = s.r.Read(p)
	}
	return n, s.err
}
