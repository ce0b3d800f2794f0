package erase

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
)

func TestTheSecondSecretVerifiesOldReceipts(t *testing.T) {
	c := ReceiptConfig{Secret: make([]byte, secretSize), LogRetention: time.Hour, BackupRetention: time.Hour}
	old, err := newSigner(c)
	require.NoError(t, err)
	c.Secret, c.SecondSecret = bytes.Repeat([]byte{1}, secretSize), c.Secret
	rotated, err := newSigner(c)
	require.NoError(t, err)

	require.True(t, rotated.good(old.receipt(store.Erasure{}, LogLifetime{})))
	require.False(t, old.good(rotated.receipt(store.Erasure{}, LogLifetime{})))
}

func TestAReceiptSignsCassandrasTombstones(t *testing.T) {
	s, err := newSigner(ReceiptConfig{Secret: make([]byte, secretSize), Store: "postgres", Cassandra: true, LogRetention: time.Hour, BackupRetention: time.Hour})
	require.NoError(t, err)
	text, err := json.Marshal(s.receipt(store.Erasure{Begun: time.Now(), Finished: time.Now()}, LogLifetime{}))
	require.NoError(t, err)
	r, err := ReadReceipt(bytes.NewReader(text))
	require.NoError(t, err)
	require.Contains(t, r.Remains, "tombstones")
	require.True(t, s.good(r))
	r.Remains = ""
	require.False(t, s.good(r))
}
