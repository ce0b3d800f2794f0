package importer

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
)

func TestAParquetListIsNotCutToItsLastValue(t *testing.T) {
	type row struct {
		Item   int64    `parquet:"item_id"`
		Topic  []string `parquet:"topic"`
		Others []string `parquet:"others"`
	}
	c := config()
	c.Table, c.ItemType = store.ItemsTable, "post"
	r, err := OpenReader(strings.NewReader(parquetFile(t, row{1, []string{"go", "sql"}, nil}, row{2, []string{"go"}, []string{"a", "b"}})), c)
	require.NoError(t, err)
	_, err = r.Next()
	require.ErrorContains(t, err, "record 1: topic is a list of several values")
	_, err = r.Next()
	require.NoError(t, err)
	require.Equal(t, "go", *r.row.Topic)
}
