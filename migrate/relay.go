package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// Logged is an open tier that has a log. It provides the methods that a [Relayed] move needs.
type Logged interface {
	Log
	// Topic returns the log and its partition layout.
	Topic() (store.Log, shard.Layout)
	// Applied returns an offset for each partition. Scan reflects all records below that offset.
	Applied(ctx context.Context) ([]int64, error)
	// Scan returns a page of roughly limit registers, including unlikes. Pass a nil cursor for the first page.
	// After the last page, the returned cursor is nil.
	Scan(ctx context.Context, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error)
	// Get reads the register of edges[i] into out[i]. The result reflects every applied record.
	Get(ctx context.Context, edges []likes.Edge, out []store.EdgeAt) error
	// Estimate returns about how many edges there are.
	Estimate(ctx context.Context) (int64, error)
	// Counts returns the auditor that compares the tier's counts with its edges.
	Counts() store.Auditor
}

// Relayed is the move between tiers 3 and 4. Each of these tiers has its own log and its own edges.
//
// A relay appends the likes and unlikes of each log to the other log. It marks the copies, so that they are not relayed
// back. A backfill also appends all stored edges of the source to the target's log. The records may arrive in any order,
// because the highest timestamp wins.
//
// Nothing else is copied. The target computes its counts from the edges. Views, shares, the catalog and erasures are in
// tables that both tiers use.
type Relayed struct {
	// Ends holds the source and the target. An entry is nil while that tier is closed.
	Ends [2]Logged
	// Allow permits the databases to be used with the target's Kafka topic.
	Allow func(context.Context) error
	// Drop deletes the edges and counts of the tier that has been closed.
	Drop func(context.Context, *Job, End) error

	mu      sync.Mutex
	relayed [2][]int64 // for each partition, the first offset that is not relayed yet
}

const (
	relayCheckpoint    = "relay"
	backfillCheckpoint = "backfill"
	// checkpointEvery is the interval at which the relay saves its offsets. It limits the work repeated after a crash.
	checkpointEvery = time.Second
	// scanPage is how many registers are read at a time.
	scanPage = 1000
	// maxBacklog is the number of unapplied records, per instance, that the target's log may have before the backfill
	// waits.
	maxBacklog = 20_000
)

func mirrored() map[string]string { return map[string]string{store.Mirrored: "migrate"} }

// Prepare implements [Move].
func (m *Relayed) Prepare(ctx context.Context, _ *Job) error { return m.Allow(ctx) }

// Retire implements [Move].
func (m *Relayed) Retire(ctx context.Context, j *Job, closed End) error {
	return m.Drop(ctx, j, closed)
}

// Copy implements [Move]. It saves the offsets at which the relay starts, and then copies the stored edges. Every
// instance has opened both tiers before Copy is called, so an erasure during the copy applies to both tiers.
func (m *Relayed) Copy(ctx context.Context, j *Job) (err error) {
	var from [2][]int64
	if err := j.Load(ctx, relayCheckpoint, &from); err != nil {
		return err
	}
	if from[Source] == nil {
		for e, end := range m.Ends {
			if from[e], err = end.Applied(ctx); err != nil {
				return err
			}
		}
		if err := j.Save(ctx, relayCheckpoint, from); err != nil {
			return err
		}
	}
	if err := m.Help(ctx, j); err != nil {
		return err
	}
	return m.Drain(ctx, j, Source)
}

// Help implements [Shared]. It appends all registers of the source to the target's log.
func (m *Relayed) Help(ctx context.Context, j *Job) error {
	total, err := m.estimate(ctx, Source)
	if err != nil {
		return err
	}
	j.Begin(ctx, workCopyingEdges, 0, total)
	unchecked := 0
	sent, err := j.Runner("").Run(ctx, m.scanning(j, backfillCheckpoint, Source, func(ctx context.Context, rs []store.SlotEdge) error {
		err := m.send(ctx, Target, tables.Map(rs, tables.Replay))
		unchecked += len(rs)
		if err == nil && unchecked >= maxBacklog/4 {
			err = j.Await(ctx, func() (string, error) { return m.backlog(ctx, j) })
			unchecked = 0
		}
		return err
	}))
	if err == nil {
		j.setTotal(sent.Rows)
	}
	return err
}

// estimate returns about how many rows a scan of tier e reads. [Logged.Estimate] leaves out the unliked edges, which the
// statistics of an SQL table include.
func (m *Relayed) estimate(ctx context.Context, e End) (int64, error) {
	liked, err := m.Ends[e].Estimate(ctx)
	end, ok := m.Ends[e].(Divisible)
	if err != nil || !ok {
		return liked, err
	}
	registers, databases := end.EdgeStores()
	if registers != nil {
		return liked, nil
	}
	var rows int64
	for _, db := range databases.Stores {
		n, err := db.Estimate(ctx, tables.Edges)
		if err != nil {
			return 0, err
		}
		rows += n
	}
	return max(liked, rows), nil
}

// Divisible is a [Logged] whose edges can be scanned in ranges.
type Divisible interface {
	// EdgeStores returns the tier's register store. If that is nil, the edges are in the returned databases.
	EdgeStores() (store.Registers, tables.Databases)
}

// scanning returns the work that passes every page of edges in tier e to f.
func (m *Relayed) scanning(j *Job, name string, e End, f func(context.Context, []store.SlotEdge) error) ranges.Work {
	limit := min(scanPage, j.Record.MaxRate)
	whole := ranges.Edges(name, m.Ends[e], limit, f)
	end, ok := m.Ends[e].(Divisible)
	if !ok {
		return whole
	}
	registers, databases := end.EdgeStores()
	if registers != nil {
		return ranges.Edges(name, registers, limit, f)
	}
	divided := ranges.Rows(databases, tables.Edges, limit, func(ctx context.Context, rows []tables.Row) error { return f(ctx, tables.Map(rows, tables.EdgeOf)) })
	return ranges.Work{Name: name, Divide: divided.Divide, Page: func(ctx context.Context, r ranges.Range, t *ranges.Totals) ([]byte, error) {
		if r.Parts == 0 { // an earlier release began the scan
			return whole.Page(ctx, r, t)
		}
		return divided.Page(ctx, r, t)
	}}
}

// backlog says why the backfill has to wait for the target; "" if it does not.
func (m *Relayed) backlog(ctx context.Context, j *Job) (string, error) {
	ends, err := m.Ends[Target].Ends(ctx)
	if err != nil {
		return "", err
	}
	left, err := m.Ends[Target].Left(ctx, ends)
	if left <= maxBacklog*int64(j.team().Size) {
		return "", err
	}
	return fmt.Sprintf("slowed by the target, which has %d records to write to %s", left, j.Record.Side(Target).edgeStore()), err
}

func (m *Relayed) send(ctx context.Context, to End, ms []likes.Mutation) error {
	log, layout := m.Ends[to].Topic()
	return logrecord.AppendTo(ctx, log, layout, ms, mirrored())
}

var errTeamChanged = errors.New("an instance has come or gone")

// Feed implements [Move]. Each instance relays the partitions that are assigned to it. Relaying a record twice does no harm.
func (m *Relayed) Feed(ctx context.Context, j *Job) error {
	for {
		if err := m.relay(ctx, j, j.team()); !errors.Is(err, errTeamChanged) {
			return err
		}
	}
}

func (m *Relayed) relay(ctx context.Context, j *Job, team ranges.Team) error {
	var from [2][]int64
	// Wait until Copy has saved the starting offsets.
	for pause := time.Duration(0); from[Source] == nil; pause = activePoll {
		if err := errors.Join(retry.Sleep(ctx, pause), j.Load(ctx, relayCheckpoint, &from)); err != nil {
			return err
		}
	}
	m.merge(from)
	g, ctx := errgroup.WithContext(ctx)
	for _, e := range []End{Source, Target} {
		batches := make(chan batch, len(from[e]))
		for p, offset := range from[e] {
			if team.Takes(p) {
				g.Go(func() error { return m.read(ctx, e, p, offset, batches) })
			}
		}
		g.Go(func() error { return m.forward(ctx, j, e, batches) })
	}
	g.Go(func() error { return m.checkpoint(ctx, j, team) })
	if !j.helps {
		g.Go(func() error { return m.showLag(ctx, j) })
	}
	return g.Wait()
}

// batch holds mutations from one partition that are waiting to be appended to the other log.
type batch struct {
	partition int
	next      int64
	ms        []likes.Mutation
}

// read sends the likes and unlikes of a partition to the channel. It skips records that were relayed from the other log.
func (m *Relayed) read(ctx context.Context, e End, partition int, from int64, out chan<- batch) error {
	log, layout := m.Ends[e].Topic()
	reader, err := log.Read(ctx, partition, from)
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }() // read-only, so a close error loses nothing

	for {
		rs, _, err := reader.Next(ctx)
		if err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		if len(rs) == 0 {
			continue
		}

		b := batch{partition: partition, next: rs[len(rs)-1].Offset + 1}
		for _, r := range rs {
			item, err := logrecord.ParseKey(r.Key)
			if _, copied := r.Headers[store.Mirrored]; copied || err != nil {
				continue
			}
			// Skip unreadable records. The tier's own aggregators dead-letter them.
			if op, err := logrecord.ParseIn(layout, item, r.Value, partition); err == nil && op.Op != likes.Add {
				b.ms = append(b.ms, op)
			}
		}

		select {
		case out <- b:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// forward appends the batches from [Relayed.read] to the other tier's log.
func (m *Relayed) forward(ctx context.Context, j *Job, from End, batches <-chan batch) error {
	sent := 0
	defer func() {
		if sent > 0 {
			j.log.Info("this instance's share", "work", relayCheckpoint, "rows", sent)
		}
	}()
	for {
		var all []batch
		select {
		case b := <-batches:
			all = append(all, b)
		case <-ctx.Done():
			return ctx.Err()
		}
		for range len(batches) {
			all = append(all, <-batches)
		}
		var ms []likes.Mutation
		for _, b := range all {
			ms = append(ms, b.ms...)
		}
		if err := m.send(ctx, from.Other(), ms); err != nil {
			return err
		}
		sent += len(ms)
		m.mu.Lock()
		for _, b := range all {
			m.relayed[from][b.partition] = max(m.relayed[from][b.partition], b.next)
		}
		m.mu.Unlock()
	}
}

// merge advances m.relayed to at least the saved offsets. It returns a copy of m.relayed, and reports whether
// any offset is ahead of its saved value.
func (m *Relayed) merge(saved [2][]int64) (now [2][]int64, ahead bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for e := range saved {
		if m.relayed[e] == nil {
			m.relayed[e] = slices.Clone(saved[e])
		}
		for p, offset := range saved[e] {
			m.relayed[e][p] = max(m.relayed[e][p], offset)
		}
		now[e] = slices.Clone(m.relayed[e])
		ahead = ahead || !slices.Equal(m.relayed[e], saved[e])
	}
	return now, ahead
}

// checkpoint periodically saves this instance's relay offsets in the migration record, and reads the offsets of the other
// instances from there.
func (m *Relayed) checkpoint(ctx context.Context, j *Job, team ranges.Team) error {
	every, ahead := checkpointEvery, false
	if team.Size > 1 { // Drain on the other instances waits for this exchange
		every = time.Duration(team.Size) * checkEvery
	}
	merge := func(text json.RawMessage) (now any, err error) {
		var saved [2][]int64
		err = json.Unmarshal(text, &saved)
		now, ahead = m.merge(saved)
		return now, err
	}
	for retry.Sleep(ctx, every) == nil {
		if r := j.latest(); r.Sequence == j.Record.Sequence {
			_, _ = merge(r.Checkpoints[relayCheckpoint]) // this copy of the record may predate the checkpoint
		}
		if ahead {
			if err := j.Update(ctx, relayCheckpoint, merge); err != nil {
				return err
			}
		}
		if j.team() != team {
			return errTeamChanged
		}
	}
	return ctx.Err()
}

// showLag measures how far the standby is behind. During the backfill, that also tells how many of its rows are applied.
func (m *Relayed) showLag(ctx context.Context, j *Job) error {
	job := lifecycle.Job{
		Name:    "migration lag",
		Warning: "the migration's lag was not measured; its status shows the last known value",
		Log:     j.log,
		Every:   checkpointEvery,
	}
	job.Run(ctx, func(ctx context.Context) error {
		serving := j.Record.Serving()
		sent := j.read.Load() // before the log's end is read, so that the end covers these rows
		own, err1 := m.Ends[serving].Ends(ctx)
		other, err2 := m.Ends[serving.Other()].Ends(ctx)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		left, err := m.Ends[serving.Other()].Left(ctx, other)
		if err != nil {
			return err
		}
		j.applied.Store(max(j.applied.Load(), sent-left))
		j.Lag(ctx, left+m.unrelayed(serving, own))
		return nil
	})
	return ctx.Err()
}

// unrelayed returns how many records below the given offsets have not been passed on.
func (m *Relayed) unrelayed(from End, ends []store.LogBounds) (n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.relayed[from] == nil {
		return 1 // the relay has not begun
	}
	for p, b := range ends {
		n += max(0, b.End-m.relayed[from][p])
	}
	return n
}

// Drain implements [Move].
func (m *Relayed) Drain(ctx context.Context, j *Job, from End) error {
	ends, err := m.Ends[from].Ends(ctx)
	if err != nil {
		return err
	}
	err = j.Await(ctx, func() (string, error) {
		if n := m.unrelayed(from, ends); n > 0 {
			return fmt.Sprintf("records of the log still to relay: %d", n), nil
		}
		return "", nil
	})
	if err == nil {
		err = AwaitApplied(ctx, j, m.Ends[from.Other()])
	}
	if err == nil {
		err = AwaitApplied(ctx, j, m.Ends[from])
	}
	return err
}
