package importer

import (
	"errors"
	"fmt"
	"io"
	"math/big"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"likectl/pkg/likes"
)

// sizedReaderAt is an input with random access, such as an [io.SectionReader].
type sizedReaderAt interface {
	io.ReaderAt
	Size() int64
}

// parquetRows gives the rows of a Parquet file as text.
type parquetRows struct {
	reader  *parquet.Reader //nolint:staticcheck // its replacement, GenericReader, needs a Go type for the rows
	names   []string
	logical []*format.LogicalType
	batch   []parquet.Row
	rest    []parquet.Row
	cells   [][]byte
	lists   []int // the columns in which the last row has several values
}

// openParquet opens a Parquet file, whose content is in stream. Parquet needs random access, because its metadata is
// at the end. If src, the reader underlying stream, supports random access, openParquet reads from src. Otherwise it
// copies stream to a temporary file.
func openParquet(src, stream io.Reader) (rows Rows, err error) {
	defer recoverParquet(&err)
	at, ok := src.(sizedReaderAt)
	if !ok || at.Size() == 0 {
		if at, err = spill(stream); err != nil {
			return nil, fmt.Errorf("copy Parquet to a temporary file: %w", err)
		}
	}
	file, err := parquet.OpenFile(at, at.Size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, fmt.Errorf("it is not a complete Parquet file: %w", err)
	}
	if err := checkCodecs(file); err != nil {
		return nil, err
	}

	p := &parquetRows{reader: parquet.NewReader(file), batch: make([]parquet.Row, 256)}
	for _, path := range file.Schema().Columns() {
		leaf, _ := file.Schema().Lookup(path...)
		p.names = append(p.names, strings.Join(path, "."))
		p.logical = append(p.logical, leaf.Node.Type().LogicalType())
	}
	p.cells = make([][]byte, len(p.names))
	return p, nil
}

// checkCodecs refuses the two outdated codecs that the library lacks.
func checkCodecs(file *parquet.File) error {
	for _, group := range file.Metadata().RowGroups {
		for _, column := range group.Columns {
			if codec := column.MetaData.Codec; codec == format.Lz4 || codec == format.LZO {
				return fmt.Errorf("it is compressed with Parquet's outdated codec %v; write it again with snappy, zstd or gzip", codec)
			}
		}
	}
	return nil
}

// spill copies a stream to an unlinked temporary file, which is freed on garbage collection or exit.
func spill(stream io.Reader) (sizedReaderAt, error) {
	f, err := os.CreateTemp("", "likectl-*.parquet")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(f.Name()) // some systems cannot remove an open file; it then stays in the temporary folder
	size, err := io.Copy(f, stream)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return io.NewSectionReader(f, 0, size), nil
}

// recoverParquet turns a panic into an error. The Parquet library panics on damaged files.
func recoverParquet(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the Parquet file is damaged: %v", cause)
	}
}

func (p *parquetRows) Columns() []string { return p.names }

func (p *parquetRows) Next() (cells [][]byte, err error) {
	defer recoverParquet(&err)
	if p.reader.NumRows() == 0 { // the library fails on pyarrow's empty row group
		return nil, io.EOF
	}
	for len(p.rest) == 0 {
		n, err := p.reader.ReadRows(p.batch)
		if err != nil && (n == 0 || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		p.rest = p.batch[:n]
	}
	p.lists = p.lists[:0]
	for _, v := range p.rest[0] {
		c := v.Column()
		if v.RepetitionLevel() > 0 {
			p.lists = append(p.lists, c)
		}
		p.cells[c] = appendValue(p.cells[c][:0], v, p.logical[c])
	}
	p.rest = p.rest[1:]
	return p.cells, nil
}

func appendValue(b []byte, v parquet.Value, logical *format.LogicalType) []byte {
	const (
		day        = 24 * 60 * 60
		julian1970 = 2440588
	)
	if v.IsNull() {
		return b
	}
	if logical != nil {
		switch t := logical.Value.(type) {
		case *format.TimestampType:
			return appendTimestamp(b, v.Int64(), t)
		case *format.DateType:
			return time.Unix(int64(v.Int32())*day, 0).UTC().AppendFormat(b, time.DateOnly)
		case *format.UUIDType:
			if raw := v.ByteArray(); len(raw) == len(likes.EventID{}) {
				return append(b, likes.EventID(raw).String()...)
			}
		case *format.IntType:
			if !t.IsSigned && v.Kind() == parquet.Int32 {
				return strconv.AppendUint(b, uint64(v.Uint32()), 10)
			}
			if !t.IsSigned {
				return strconv.AppendUint(b, v.Uint64(), 10)
			}
		case *format.DecimalType:
			return appendDecimal(b, v, t.Scale)
		}
	}
	switch v.Kind() {
	case parquet.Boolean:
		return strconv.AppendBool(b, v.Boolean())
	case parquet.Int32:
		return strconv.AppendInt(b, int64(v.Int32()), 10)
	case parquet.Int64:
		return strconv.AppendInt(b, v.Int64(), 10)
	case parquet.Int96: // the timestamps of Spark and Hive
		n := v.Int96()
		return time.Unix((int64(n[2])-julian1970)*day, n.Int64()).UTC().AppendFormat(b, time.RFC3339Nano)
	case parquet.Float:
		return appendFloat(b, float64(v.Float()), 1<<24)
	case parquet.Double:
		return appendFloat(b, v.Double(), 1<<53)
	default:
		return append(b, v.ByteArray()...)
	}
}

// appendFloat appends f to b as text. The exact argument is the value from which the column's type can no longer
// represent every integer. An id that large may have been rounded, so it is written with an exponent, which parseID
// rejects.
func appendFloat(b []byte, f, exact float64) []byte {
	if f >= exact {
		return strconv.AppendFloat(b, f, 'e', -1, 64)
	}
	return strconv.AppendFloat(b, f, 'f', -1, 64)
}

func appendTimestamp(b []byte, n int64, t *format.TimestampType) []byte {
	at := time.Unix(0, n)
	switch t.Unit.Value.(type) {
	case *format.MilliSeconds:
		at = time.UnixMilli(n)
	case *format.MicroSeconds:
		at = time.UnixMicro(n)
	}
	if t.IsAdjustedToUTC {
		return at.UTC().AppendFormat(b, time.RFC3339Nano)
	}
	return at.UTC().AppendFormat(b, "2006-01-02 15:04:05.999999999")
}

func appendDecimal(b []byte, v parquet.Value, scale int32) []byte {
	n := new(big.Int)
	if kind := v.Kind(); kind == parquet.Int32 || kind == parquet.Int64 {
		n.SetInt64(v.Int64())
	} else if raw := v.ByteArray(); n.SetBytes(raw).Sign() > 0 && raw[0] >= 0x80 { // two's complement
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(raw))))
	}
	const maxScale = 76
	r := new(big.Rat).SetFrac(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(min(scale, maxScale))), nil))
	places, _ := r.FloatPrec()
	return append(b, r.FloatString(places)...)
}
