package export

import (
	"io"

	"github.com/parquet-go/parquet-go"

	"likectl/pkg/ids"
)

// rowsPerGroup is the number of rows in a Parquet row group. DuckDB recommends between 100,000 and a million rows. A
// small group saves memory, because the writer buffers a whole compressed group (about 3 MB).
const rowsPerGroup = 1 << 17

// likeRow is the Parquet schema of an export with integer ids. No schema uses the delta encodings, which fastparquet
// lacks for strings and misreads for large numbers.
type likeRow struct {
	UserID   int64  `parquet:"user_id,plain,zstd"`
	ItemID   int64  `parquet:"item_id,plain,zstd"`
	ItemType string `parquet:"item_type,dict,zstd"`
	Counter  string `parquet:"counter,dict,zstd"`
	LikedAt  int64  `parquet:"liked_at,optional,timestamp(microsecond),plain,zstd"` // Unix microseconds
}

func newLikeRow(r *row) likeRow {
	return likeRow{
		UserID: int64(r.edge.User), ItemID: int64(r.edge.Item.ID), ItemType: r.itemType,
		Counter: r.counter, LikedAt: r.micros(),
	}
}

// micros returns the time of the like in Unix microseconds. If the time is unknown
// it returns 0, which is written as null.
func (r *row) micros() int64 {
	if r.likedAt.IsZero() {
		return 0
	}
	return r.likedAt.UnixMicro()
}

// namedRow is the schema of an export with pseudonyms.
type namedRow struct {
	Pseudonym string `parquet:"pseudonym,plain,zstd"`
	ItemID    int64  `parquet:"item_id,plain,zstd"`
	ItemType  string `parquet:"item_type,dict,zstd"`
	Counter   string `parquet:"counter,dict,zstd"`
	LikedAt   int64  `parquet:"liked_at,optional,timestamp(microsecond),plain,zstd"`
}

func newNamedRow(r *row) namedRow {
	return namedRow{
		Pseudonym: string(r.name[:]), ItemID: int64(r.edge.Item.ID), ItemType: r.itemType,
		Counter: r.counter, LikedAt: r.micros(),
	}
}

// textRow is the schema of an export with text ids.
type textRow[User, Item string | int64] struct {
	UserID   User   `parquet:"user_id,plain,zstd"`
	ItemID   Item   `parquet:"item_id,plain,zstd"`
	ItemType string `parquet:"item_type,dict,zstd"`
	Counter  string `parquet:"counter,dict,zstd"`
	LikedAt  int64  `parquet:"liked_at,optional,timestamp(microsecond),plain,zstd"`
}

func newTextRow[User, Item string | int64](user User, item Item, r *row) textRow[User, Item] {
	return textRow[User, Item]{user, item, r.itemType, r.counter, r.micros()}
}

// namedTextRow is the schema of an export that has pseudonyms for users and text ids for items.
type namedTextRow struct {
	Pseudonym string `parquet:"pseudonym,plain,zstd"`
	ItemID    string `parquet:"item_id,plain,zstd"`
	ItemType  string `parquet:"item_type,dict,zstd"`
	Counter   string `parquet:"counter,dict,zstd"`
	LikedAt   int64  `parquet:"liked_at,optional,timestamp(microsecond),plain,zstd"`
}

// parquetOf returns a Parquet sink. The schema depends on whether users are
// replaced by pseudonyms, and on which ids are text.
func parquetOf(out io.Writer, named bool, text ids.Text) sink {
	switch {
	case named && text.Items:
		return newParquet(out, func(r *row) namedTextRow {
			return namedTextRow{string(r.name[:]), r.item, r.itemType, r.counter, r.micros()}
		})
	case named:
		return newParquet(out, newNamedRow)
	case text.Users && text.Items:
		return newParquet(out, func(r *row) textRow[string, string] { return newTextRow(r.user, r.item, r) })
	case text.Users:
		return newParquet(out, func(r *row) textRow[string, int64] { return newTextRow(r.user, int64(r.edge.Item.ID), r) })
	case text.Items:
		return newParquet(out, func(r *row) textRow[int64, string] { return newTextRow(int64(r.edge.User), r.item, r) })
	default:
		return newParquet(out, newLikeRow)
	}
}

// parquetSink writes Apache Parquet. The footer comes last, so readers reject a truncated file.
type parquetSink[T any] struct {
	out   *parquet.GenericWriter[T]
	rowOf func(*row) T
	rows  []T
}

func newParquet[T any](out io.Writer, rowOf func(*row) T) *parquetSink[T] {
	return &parquetSink[T]{rowOf: rowOf, out: parquet.NewGenericWriter[T](out,
		parquet.MaxRowsPerRowGroup(rowsPerGroup), parquet.WriteBufferSize(bufferSize))}
}

func (p *parquetSink[T]) add(rows []row) error {
	p.rows = p.rows[:0]
	for i := range rows {
		p.rows = append(p.rows, p.rowOf(&rows[i]))
	}
	_, err := p.out.Write(p.rows)
	return err
}

func (p *parquetSink[T]) close() error { return p.out.Close() }
