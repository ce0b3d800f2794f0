package adminapi

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

func TestTextIDsFillARequestWithoutExceedingIt(t *testing.T) {
	batchOf := func(length int) []ids.Name {
		return slices.Repeat([]ids.Name{{Text: strings.Repeat("<", length)}}, 2*likes.MaxApply)
	}
	require.Equal(t, 2*likes.MaxApply, namesThatFit(batchOf(36)), "a batch of UUIDs is one request")
	longest := batchOf(ids.MaxLength)
	body, err := json.Marshal(keysRequest{Names: longest[:namesThatFit(longest)]})
	require.NoError(t, err)
	require.LessOrEqual(t, len(body), maxBody)
}
