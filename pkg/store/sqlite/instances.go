package sqlite

import (
	"context"
	"database/sql/driver"
	"time"

	"likectl/pkg/store"
)

var _ store.Instances = (*Store)(nil)

const (
	selectInstances statement = "SELECT id, holder, until FROM likectl_instances"
	upsertInstance  statement = `INSERT INTO likectl_instances (id, holder, until) VALUES (?,?,?)
		ON CONFLICT DO UPDATE SET holder = excluded.holder, until = excluded.until`
	leaveInstance statement = "UPDATE likectl_instances SET holder = '', until = ? WHERE holder = ?"
)

// LeaseInstance implements [store.Instances] with the local clock. Only one process has the file open at a time.
// Several ids are still useful, because a restarted process can take a new id instead of waiting for its old lease to
// end.
func (s *Store) LeaseInstance(ctx context.Context, ask store.InstanceAsk) (id uint16, err error) {
	if err := ask.Check(); err != nil {
		return 0, err
	}

	full := false
	err = s.write(ctx, "lease an instance id", func(ctx context.Context, w *conn) error {
		now := time.Now()
		var until [store.InstanceIDs]int64 // when each id's lease ends; 0 if the id was never leased
		mine := int64(-1)
		err := w.query(ctx, selectInstances, 1, func(v []driver.Value) {
			holder, _ := v[1].(string)
			until[number(v[0])] = number(v[2])
			if holder == ask.Holder {
				mine = number(v[0])
			}
		})
		if err != nil {
			return err
		}

		// A holder without an id takes the one that has been free the longest.
		if mine < 0 {
			free := now.Add(-ask.Rest).UnixMicro()
			for n, u := range until {
				if u < free && (mine <= 0 || u < until[mine]) { // id 0 is taken last, because pkg/serving/writerules recognizes imported rows by it
					mine = int64(n)
				}
			}
		}
		full = mine < 0
		if full {
			return nil
		}

		id = uint16(mine) //nolint:gosec // instance ids are below 512
		w.bind(mine)
		w.bindText(ask.Holder)
		w.bind(now.Add(ask.TTL).UnixMicro())
		return w.exec(ctx, upsertInstance, 1)
	})
	if full && err == nil {
		err = store.ErrNoInstance()
	}
	return id, err
}

// LeaveInstance implements [store.Instances].
func (s *Store) LeaveInstance(ctx context.Context, holder string) error {
	return s.write(ctx, "give an instance id back", func(ctx context.Context, w *conn) error {
		w.bind(time.Now().UnixMicro())
		w.bindText(holder)
		return w.exec(ctx, leaveInstance, 1)
	})
}
