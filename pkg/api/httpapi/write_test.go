package httpapi

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// cachedNames is a dictionary whose store is down, with one id in its cache.
type cachedNames struct{ ids.Resolver }

func (cachedNames) Keys(_ context.Context, names []ids.Name, _ ids.Mode) (keys []int64, err error) {
	keys = make([]int64, len(names))
	for i, name := range names {
		if name.Text == "known" {
			keys[i] = ids.FirstItem + 1
		} else {
			err = likes.ErrUnavailable
		}
	}
	return keys, err
}

func TestBatch_OnlyNewTextIDsFailInAnOutage(t *testing.T) {
	for _, guarded := range []bool{true, false} {
		f := newFixture(t, func(c *Config) {
			if c.IDs = (ids.Codec{Text: ids.Text{Items: true}, Resolver: cachedNames{}}); !guarded {
				c.Guard = nil
			}
		})
		f.undocumented = true
		const like = `{"action":"like","user_id":"1","item_type":"post","item_id":`
		got := f.tell("POST", "/v1/likes:batch", `{"ops":[`+like+`"new"},`+like+`"known"}]}`)
		require.Regexp(t, `^\{"results":\[\{.*"unavailable".*\},\{"status":"liked","count":1,`, got.raw)
	}
}
