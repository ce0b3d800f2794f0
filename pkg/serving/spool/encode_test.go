package spool

import (
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

var encodedAt = time.Date(2026, 2, 3, 4, 5, 6, 789_000, time.UTC)

// golden pairs entries with their encoding. Existing spools contain these bytes, so a format change needs a new
// version.
var golden = []struct {
	m   likes.Mutation
	hex string
}{
	{
		likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 7}, User: 42}, Fixed: likes.ClockAt(encodedAt, 3)},
		"01010101072a83a0e591f592ebf60a6b4d8ba2",
	},
	{
		likes.Mutation{Op: likes.Clear, Edge: likes.Edge{Counter: likes.Saves, Item: likes.Item{Type: 32767, ID: 1<<63 - 1}, User: 1<<63 - 1}, Fixed: likes.MaxClock},
		"010204ffff01ffffffffffffffff7fffffffffffffffff7f80808080808080f87f8617fdcd",
	},
	{
		likes.Mutation{
			Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 2, ID: 300}, User: 1}, Fixed: 1,
			LikedAt: time.Date(1960, 1, 2, 3, 4, 5, 6, time.UTC),
		},
		"01050102ac020101b5ebf3ac0206fd555ea5",
	},
	{
		likes.Mutation{
			Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 7}},
			Event: likes.EventID{0x01, 0x93, 0x5f, 0, 0, 0, 0x70, 0, 0x80, 0, 0, 0, 0, 0, 0, 1},
		},
		"0103020107000001935f0000007000800000000000000189101dbb",
	},
}

func TestARetractionKeepsItsCause(t *testing.T) {
	want := golden[1].m
	want.Cause = likes.ByRetraction
	got, err := decode(encode(want))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestBytesOfEntriesNeverChange(t *testing.T) {
	for i, g := range golden {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			require.Equal(t, g.hex, hex.EncodeToString(encode(g.m)))
			b, err := hex.DecodeString(g.hex)
			require.NoError(t, err)
			m, err := decode(b)
			require.NoError(t, err)
			require.Equal(t, g.m, m)
		})
	}
}

// TestDamageIsSeen turns every bit of an entry, cuts it everywhere and adds to it.
func TestDamageIsSeen(t *testing.T) {
	for _, g := range golden {
		good := encode(g.m)
		for i := range len(good) * 8 {
			bad := append([]byte(nil), good...)
			bad[i/8] ^= 1 << (i % 8)
			_, err := decode(bad)
			require.Error(t, err, "bit %d", i)
		}
		for n := range good {
			_, err := decode(good[:n])
			require.Error(t, err, "%d bytes", n)
		}
		_, err := decode(append(append([]byte(nil), good...), 0))
		require.Error(t, err)
	}
}

// TestSealedNonsenseIsSeen: bytes with a good checksum that this version did not
// write.
func TestSealedNonsenseIsSeen(t *testing.T) {
	good := encode(golden[0].m)
	body := good[:len(good)-checksumSize]
	with := func(i int, b byte) []byte {
		bad := append([]byte(nil), body...)
		bad[i] = b
		return bad
	}
	for name, bad := range map[string][]byte{
		"version 2, want 1":      with(0, 2),
		"unknown flags":          with(1, 0x81),
		"op 0 is not":            with(1, 0),
		"counter 9":              with(2, 9),
		"item_type 0":            with(3, 0),
		"item_id 0":              with(4, 0),
		"user_id 0":              with(5, 0),
		"1 bytes too many":       append(append([]byte(nil), body...), 0),
		"ends within":            body[:len(body)-1],
		"no fixed clock":         append(append([]byte(nil), body[:6]...), 0),
		"where at most 32767":    {1, 1, 0xff, 0xff, 0x7f, 1, 1, 1, 1},
		"where at most 99999999": append(with(1, 1|hasLikedAt), 0, 0xff, 0xff, 0xff, 0xff, 0x7f),
	} {
		_, err := decode(seal(bad))
		require.ErrorContains(t, err, name)
	}
}

func FuzzDecode(f *testing.F) {
	for _, g := range golden {
		b := encode(g.m)
		f.Add(b[:len(b)-checksumSize])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		m, err := decode(seal(body)) // with the right checksum, or nothing else would be looked at
		if err != nil {
			return
		}
		require.NoError(t, check(m))
		again, err := decode(encode(m))
		require.NoError(t, err)
		require.Equal(t, m, again)
	})
}
