package sqlite

import (
	"context"
	"database/sql/driver"
	"encoding/binary"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	deleteDead   statement = "DELETE FROM likectl_members WHERE topic = ? AND until < ?"
	upsertMember statement = `INSERT INTO likectl_members (topic, member, until) VALUES (?,?,?)
		ON CONFLICT DO UPDATE SET until = excluded.until`
	deleteMember statement = "DELETE FROM likectl_members WHERE topic = ? AND member = ?"
	countMembers statement = "SELECT count(*) FROM likectl_members WHERE topic = ?"

	insertPartition statement = "INSERT INTO likectl_log (topic, partition) VALUES (?,?) ON CONFLICT DO NOTHING"
	countPartitions statement = "SELECT count(*) FROM likectl_log WHERE topic = ? AND partition < ?"
	selectLog       statement = "SELECT partition, epoch, next, unpublished, member, until FROM likectl_log WHERE topic = ? ORDER BY partition"
	renewPartitions statement = "UPDATE likectl_log SET until = ? WHERE topic = ? AND member = ?"
	freePartition   statement = "UPDATE likectl_log SET member = '', until = 0 WHERE topic = ? AND partition = ?"
	freePartitions  statement = "UPDATE likectl_log SET member = '', until = 0 WHERE topic = ? AND member = ?"
	takePartition   statement = "UPDATE likectl_log SET member = ?, until = ?, epoch = epoch + 1 WHERE topic = ? AND partition = ?"
	rewindPartition statement = `UPDATE likectl_log SET next = ?, epoch = epoch + 1, member = '', until = 0
		WHERE topic = ? AND partition = ? AND next > ? RETURNING 1`

	selectEpoch statement = "SELECT epoch FROM likectl_meta"
	raiseEpoch  statement = "UPDATE likectl_meta SET epoch = epoch + 1"
)

// Lease implements [store.Ledger] with the local clock. Only one process has the file open, but it may run
// several aggregators.
func (s *Store) Lease(ctx context.Context, ask store.LeaseAsk) (shares []store.PartitionLease, err error) {
	if err := ask.Check(); err != nil {
		return nil, err
	}
	err = s.write(ctx, "lease partitions of topic "+ask.Topic, func(ctx context.Context, w *conn) (err error) {
		now := time.Now()
		until := now.Add(ask.TTL).UnixMicro()
		fair, err := w.join(ctx, ask, now.UnixMicro(), until)
		if err != nil {
			return err
		}
		w.bind(until)
		w.bindText(ask.Topic, ask.Member)
		if err := w.exec(ctx, renewPartitions, 1); err != nil {
			return err
		}
		all, err := w.progress(ctx, ask.Topic)
		if err != nil {
			return err
		}
		shares, err = w.rebalance(ctx, ask, all, fair, now, until)
		return err
	})
	return shares, err
}

// join registers the aggregator and the partitions. It returns the number of partitions that each aggregator should hold.
func (c *conn) join(ctx context.Context, ask store.LeaseAsk, now, until int64) (fair int, err error) {
	c.bindText(ask.Topic)
	c.bind(now)
	if err := c.exec(ctx, deleteDead, 1); err != nil {
		return 0, err
	}
	c.bindText(ask.Topic, ask.Member)
	c.bind(until)
	if err := c.exec(ctx, upsertMember, 1); err != nil {
		return 0, err
	}
	c.bindText(ask.Topic)
	c.bind(int64(ask.Partitions))
	there, err := c.int(ctx, countPartitions)
	if err != nil {
		return 0, err
	}
	for p := 0; there < int64(ask.Partitions) && p < ask.Partitions; p++ {
		c.bindText(ask.Topic)
		c.bind(int64(p))
		if err := c.exec(ctx, insertPartition, 1); err != nil {
			return 0, err
		}
	}
	c.bindText(ask.Topic)
	members, err := c.int(ctx, countMembers)
	return (ask.Partitions + int(members) - 1) / int(members), err
}

// rebalance brings the number of partitions that the aggregator holds towards the given target. It releases the
// highest-numbered partitions or takes free ones. It returns the leases that the aggregator then holds.
func (c *conn) rebalance(ctx context.Context, ask store.LeaseAsk, all []store.Progress, fair int, now time.Time, until int64) ([]store.PartitionLease, error) {
	held := 0
	for i := range all {
		if all[i].Member == ask.Member {
			held++
		}
	}

	leases := make([]store.PartitionLease, 0, fair)
	for i := range all {
		p := &all[i]
		switch {
		case p.Member == ask.Member && len(leases) == fair: // release
			c.bindText(ask.Topic)
			c.bind(int64(p.Partition))
			if err := c.exec(ctx, freePartition, 1); err != nil {
				return nil, err
			}
			continue
		case p.Member == ask.Member: // keep
		case held < fair && p.Partition < ask.Partitions && (p.Member == "" || p.Until.Before(now)): // take
			held++
			p.Epoch++
			c.bindText(ask.Member)
			c.bind(until)
			c.bindText(ask.Topic)
			c.bind(int64(p.Partition))
			if err := c.exec(ctx, takePartition, 1); err != nil {
				return nil, err
			}
		default:
			continue
		}
		leases = append(leases, p.PartitionLease)
	}
	return leases, nil
}

// progress reads all partitions of a topic.
func (c *conn) progress(ctx context.Context, topic string) (all []store.Progress, err error) {
	c.bindText(topic)
	err = c.query(ctx, selectLog, 1, func(v []driver.Value) {
		packed, _ := v[3].([]byte)
		member, _ := v[4].(string)
		p := store.Progress{
			PartitionLease: store.PartitionLease{Partition: int(number(v[0])), Epoch: number(v[1]), Next: number(v[2]), Unpublished: parseKeys(packed)},
			Member:         member,
		}
		if member != "" {
			p.Until = instant(v[5])
		}
		all = append(all, p)
	})
	return all, err
}

// Leave implements [store.Ledger].
func (s *Store) Leave(ctx context.Context, topic, member string) error {
	return s.write(ctx, "give back the partitions of topic "+topic, func(ctx context.Context, w *conn) error {
		for _, st := range []statement{deleteMember, freePartitions} {
			w.bindText(topic, member)
			if err := w.exec(ctx, st, 1); err != nil {
				return err
			}
		}
		return nil
	})
}

// Rewind implements [store.Ledger].
func (s *Store) Rewind(ctx context.Context, topic string, partition int, to int64) error {
	if err := store.CheckRewind(topic, partition, to); err != nil {
		return err
	}
	return s.write(ctx, "rewind topic "+topic, func(ctx context.Context, w *conn) error {
		w.bind(to)
		w.bindText(topic)
		w.bind(int64(partition), to)
		back, err := w.int(ctx, rewindPartition)
		if err != nil || back == 0 {
			return err
		}
		w.written.all = true
		return w.exec(ctx, raiseEpoch, 1)
	})
}

// Progress implements [store.Ledger].
func (s *Store) Progress(ctx context.Context, topic string) (all []store.Progress, err error) {
	err = s.read(ctx, "read how far topic "+topic+" is applied", func(r *conn) (err error) {
		all, err = r.progress(ctx, topic)
		return err
	})
	return all, err
}

const keyBytes = 2 + 2 + 8

func appendKeys(b []byte, keys []store.Key) []byte {
	for _, k := range keys {
		b = binary.BigEndian.AppendUint16(b, uint16(k.Counter))
		b = binary.BigEndian.AppendUint16(b, uint16(k.Item.Type))
		b = binary.BigEndian.AppendUint64(b, uint64(k.Item.ID)) //nolint:gosec // only the signedness changes; no bits are lost
	}
	return b
}

func parseKeys(b []byte) (keys []store.Key) {
	for ; len(b) >= keyBytes; b = b[keyBytes:] {
		keys = append(keys, store.Key{
			Counter: likes.Counter(binary.BigEndian.Uint16(b)), //nolint:gosec // only the signedness changes; no bits are lost
			Item: likes.Item{
				Type: likes.ItemType(binary.BigEndian.Uint16(b[2:])), //nolint:gosec // only the signedness changes; no bits are lost
				ID:   likes.ItemID(binary.BigEndian.Uint64(b[4:])),   //nolint:gosec // only the signedness changes; no bits are lost
			},
		})
	}
	return keys
}

// int returns the one integer that a statement yields, 0 if it yields nothing.
func (c *conn) int(ctx context.Context, s statement) (n int64, err error) {
	err = c.query(ctx, s, 1, func(v []driver.Value) { n = number(v[0]) })
	return n, err
}
