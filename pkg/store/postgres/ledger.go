package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var (
	_ store.Ledger      = (*Store)(nil)
	_ store.EventLedger = (*Store)(nil)
)

// epochOf combines the epoch in likectl_meta with the connection's timeline.
func (c session) epochOf(meta int64) likes.Epoch {
	return likes.Epoch(meta<<timelineBits | timeline(c.epoch))
}

func keyOf(v [][]byte) store.Key {
	return store.Key{Counter: likes.Counter(smallint(v[0])), Item: likes.Item{Type: likes.ItemType(smallint(v[1])), ID: likes.ItemID(bigint(v[2]))}}
}

func encodeAdvances(p *params, w store.Window) {
	as := w.Advances
	n := len(as)
	p.text(w.Topic)
	p.int2s(n, func(i int) int16 { return int16(as[i].Partition) }) //nolint:gosec // the partition number has been validated
	p.int8s(n, func(i int) int64 { return as[i].Epoch })
	p.int8s(n, func(i int) int64 { return as[i].From })
	p.int8s(n, func(i int) int64 { return as[i].To })
	p.byteas(n, func(i int, b []byte) []byte { return appendKeys(b, as[i].Unpublished) })
	p.int8(w.TTL.Microseconds())
	encodeCauses(p, w.Writes)
}

// keyBytes is the size of an encoded store.Key: two bytes for the counter, two for the item type and eight for the item id.
const keyBytes = 2 + 2 + 8

func appendKeys(b []byte, keys []store.Key) []byte {
	for _, k := range keys {
		b = binary.BigEndian.AppendUint16(b, uint16(k.Counter))   //nolint:gosec // only the signedness changes; no bits are lost
		b = binary.BigEndian.AppendUint16(b, uint16(k.Item.Type)) //nolint:gosec // only the signedness changes; no bits are lost
		b = binary.BigEndian.AppendUint64(b, uint64(k.Item.ID))   //nolint:gosec // only the signedness changes; no bits are lost
	}
	return b
}

func parseKeys(b []byte) (keys []store.Key) {
	for ; len(b) >= keyBytes; b = b[keyBytes:] {
		keys = append(keys, keyOf([][]byte{b[:2], b[2:4], b[4:keyBytes]}))
	}
	return keys
}

// lease runs a statement that returns an aggregator's partition leases. Only a renewal names the last ones.
func (s *Store) lease(ctx context.Context, statement string, ask store.LeaseAsk, last []store.PartitionLease) (shares []store.PartitionLease, err error) {
	err = s.write(ctx, "lease partitions of topic "+ask.Topic, func(p *params) {
		p.text(ask.Topic)
		p.int8(int64(ask.Partitions))
		p.text(ask.Member)
		p.int8(ask.TTL.Microseconds())
		p.bool(ask.Blind)
		if len(last) > 0 {
			p.int2s(len(last), func(i int) int16 { return int16(last[i].Partition) }) //nolint:gosec // partition numbers fit in 16 bits
		}
	}, func(ctx context.Context, p *params) error {
		shares = shares[:0]
		return s.run(ctx, statement, p, func(v [][]byte) { shares = append(shares, shareOf(v)) })
	})
	return shares, err
}

func shareOf(v [][]byte) store.PartitionLease {
	return store.PartitionLease{Partition: int(smallint(v[0])), Epoch: bigint(v[1]), Next: bigint(v[2]), Unpublished: parseKeys(v[3])}
}

// Leave implements [store.Ledger].
func (s *Store) Leave(ctx context.Context, topic, member string) error {
	s.leased.Delete(leaseHolder{topic, member})
	return s.write(ctx, "give back the partitions of topic "+topic, func(p *params) {
		p.text(topic)
		p.text(member)
	}, func(ctx context.Context, p *params) error {
		return s.run(ctx, leaveStatement, p, func([][]byte) {})
	})
}

// Rewind implements [store.Ledger].
func (s *Store) Rewind(ctx context.Context, topic string, partition int, to int64) error {
	if err := store.CheckRewind(topic, partition, to); err != nil {
		return err
	}
	return s.write(ctx, fmt.Sprintf("rewind partition %d of topic %s", partition, topic), func(p *params) {
		p.text(topic)
		p.int2(int16(partition)) //nolint:gosec // the partition number has been validated
		p.int8(to)
	}, func(ctx context.Context, p *params) error {
		return s.run(ctx, rewindStatement, p, func([][]byte) {})
	})
}

// Progress implements [store.Ledger].
func (s *Store) Progress(ctx context.Context, topic string) (all []store.Progress, err error) {
	err = s.read(ctx, "read how far topic "+topic+" is applied", progressStatement, func(p *params) { p.text(topic) },
		func(v [][]byte) {
			p := store.Progress{PartitionLease: shareOf(v), Member: string(v[4])}
			if p.Member != "" {
				p.Until = timestamp(v[5])
			}
			all = append(all, p)
		})
	return all, err
}

// checkTopic returns ErrInvalid if the database has offsets only for other topics. An empty topic skips the check.
// Without the check, a mistyped topic would go unnoticed, because missing topics are created automatically.
func checkTopic(ctx context.Context, conn querier, topic string) error {
	if topic == "" {
		return nil
	}
	var other string
	err := conn.QueryRow(ctx, "select min(topic) from likectl_log having bool_and(topic <> $1)", topic).Scan(&other)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return nil
	case err != nil:
		return fmt.Errorf("read likectl_log: %w", err)
	}
	return likes.Errorf(likes.ErrInvalid, "it counts the likes of topic %q, not of %q: those in one of the two would be acknowledged and never counted; "+
		"nothing was changed; if it is a copy beside its original, run `likectl schema identity --new` with this configuration; "+
		"otherwise set kafka.topic to %[1]q; to change it, use `likectl migrate` (docs/scaling.md#add-partitions); "+
		"if the database was restored to a time before such a migration, keep the configuration and run `likectl reconcile --from-log --closed-topic %[1]s`", other, topic)
}

// CountsAt implements [store.Ledger] with one statement.
func (s *Store) CountsAt(ctx context.Context, topic string, keys []store.Key, partitions []int, out []store.CountRow) error {
	if len(keys) == 0 {
		return nil
	}
	return s.at(ctx, fmt.Sprintf("read %d counts", len(keys)), countsAtStatement, func(p *params) {
		n := len(keys)
		p.text(topic)
		p.int2s(n, func(i int) int16 { return int16(keys[i].Counter) })
		p.int2s(n, func(i int) int16 { return int16(keys[i].Item.Type) })
		p.int8s(n, func(i int) int64 { return int64(keys[i].Item.ID) })
		p.int2s(n, func(i int) int16 { return int16(partitions[i]) }) //nolint:gosec // partition numbers fit in 16 bits
	}, func(on session, v [][]byte) { out[bigint(v[0])-1] = countRow(on, v[1], v[2], v[3]) })
}

// EventsAt implements [store.EventLedger] with one statement.
func (s *Store) EventsAt(ctx context.Context, topic string, adds []store.Add, partitions []int, out []store.EventAt) error {
	if len(adds) == 0 {
		return nil
	}
	return s.at(ctx, fmt.Sprintf("look for %d events", len(adds)), eventsAtStatement, func(p *params) {
		n := len(adds)
		p.text(topic)
		p.int2s(n, func(i int) int16 { return int16(adds[i].Counter) })
		p.int2s(n, func(i int) int16 { return int16(adds[i].Item.Type) })
		p.int8s(n, func(i int) int64 { return int64(adds[i].Item.ID) })
		p.uuids(n, func(i int) [16]byte { return adds[i].Event })
		p.int2s(n, func(i int) int16 { return int16(partitions[i]) }) //nolint:gosec // partition numbers fit in 16 bits
	}, func(_ session, v [][]byte) {
		out[bigint(v[0])-1] = store.EventAt{Known: v[1] != nil, Next: bigintOrZero(v[2])}
	})
}

// countRow decodes a count and the offset of its partition. Either may be null, which is read as 0.
func countRow(on session, count, next, meta []byte) store.CountRow {
	return store.CountRow{N: bigintOrZero(count), Version: likes.CountVersion{Epoch: on.epochOf(bigint(meta)), N: bigintOrZero(next)}}
}

// at runs a query and passes each row to a callback. The callback also gets the session, which it needs to compute the
// epoch. The query is retried if the session is lost, so rows may be delivered twice.
func (s *Store) at(ctx context.Context, what, statement string, encode func(*params), row func(session, [][]byte)) error {
	return s.atEach(ctx, what, statement, encode, func(session) {}, row)
}

// atEach is like at, and calls begin before each attempt.
func (s *Store) atEach(ctx context.Context, what, statement string, encode func(*params), begin func(session), row func(session, [][]byte)) (err error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	turn, err := s.awaitTurn(ctx)
	if err != nil {
		return s.readErr(what, err)
	}
	defer func() { s.endTurn(ctx, turn, err) }()
	p := s.params.Get().(*params) //nolint:forcetypeassert // the pool holds only *params
	defer s.params.Put(p)
	p.reset()
	encode(p)
	err = withRetries(ctx, func(err error) bool { return retryable(err) || sessionEnded(err) }, func() error {
		return s.withServer(ctx, func(on session) error {
			begin(on)
			return s.runRead(ctx, on, statement, p, func(v [][]byte) { row(on, v) })
		})
	})
	if err != nil {
		return s.readErr(what, err)
	}
	return nil
}
