package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/runner"
	containers "likectl/testcontainers"
)

// onDisk names a part in which every database has a server and a model disk of its own.
const onDisk = "disk"

const (
	// diskBuffers is the megabytes of shared_buffers of all databases together, a sixth of the old store.
	diskBuffers = 200
	// manyConnections is the pool size of the SQL service.
	manyConnections = 32
)

// The disks. Two of them are five times slower than the ones that they stand for, so that two cores can saturate them.
var (
	commonDisk       = containers.DiskSpeed{Latency: time.Millisecond, IOPS: 3000}
	slowedCommonDisk = containers.DiskSpeed{Latency: 5 * time.Millisecond, IOPS: 3000 / 5}
	slowedFastDisk   = containers.DiskSpeed{Latency: 5 * time.Millisecond, IOPS: 16_000 / 5}
)

func likesOn(disk containers.DiskSpeed) runner.Traffic {
	return runner.Traffic(fmt.Sprintf("likes at %d IOPS", disk.IOPS))
}

func feedsOn(disk containers.DiskSpeed) runner.Traffic {
	return runner.Traffic(fmt.Sprintf("feeds at %d IOPS", disk.IOPS))
}

// modelDisks compares the tiers with the SQL service while the disks are the limit.
func (l *lab) modelDisks() part {
	p := part{name: onDisk, about: `The old store on model disks. A rate of likes includes the time until they are counted, and disk operations are
for one request. With feeds, latencies are those of feeds, unless a column names likes.`}
	whole := l.dataset(old)
	busyRate := 5 * l.visitRate

	sql := l.diskYardstick(onDisk, whole)
	sql.addLikes(&p, commonDisk, slowedCommonDisk, slowedFastDisk)
	sql.addFeeds(&p, commonDisk, busyRate)

	for tier := 1; tier <= 3; tier++ {
		s := l.diskSite(onDisk, tier, 1, whole)
		for _, program := range l.programs() {
			usual := s.running(program)
			usual.addLikes(&p, commonDisk, slowedCommonDisk, slowedFastDisk)
			usual.addFeeds(&p, commonDisk, busyRate)
		}
	}
	for _, databases := range []int{2, 4} {
		s := l.diskSite(onDisk, 3, databases, whole)
		for _, program := range l.programs() {
			s.running(program).addLikes(&p, slowedCommonDisk)
		}
	}

	striped := l.diskSite(onDisk, 4, 1, l.dataset(short))
	embedded := l.diskSQLite(l.dataset(imported))
	for _, program := range l.programs() {
		striped.running(program).addSteadyLikes(&p)
		embedded.running(program).addCheckpoints(&p)
	}
	return p
}

// diskSystem is a server on model disks, and the [runner.Stage] of its cases.
type diskSystem struct {
	*oldSystem

	name string
	// Either the site or the yardstick is set.
	site      *site
	yardstick *yardstick
	// program replaces the lab's binary, if it is set.
	program string
	// speed is the disks' current limit.
	speed containers.DiskSpeed
}

func openOnModelDisk(databases int) func(context.Context) (*baseline.Postgres, error) {
	return func(ctx context.Context) (*baseline.Postgres, error) {
		return baseline.OpenPostgresOnModelDisk(ctx, diskBuffers/databases)
	}
}

// diskYardstick returns the SQL service of the named part. Each part has stores of its own, because likes change a store.
func (l *lab) diskYardstick(partName string, d *dataset) *diskSystem {
	y := l.yardstick(d)
	y.name = partName + ownSQL
	y.newPostgres = openOnModelDisk(1)
	y.connections = manyConnections
	return &diskSystem{oldSystem: l.oldYardstick(y), name: ownSQL, yardstick: y}
}

func (l *lab) diskSite(partName string, tier, databases int, d *dataset) *diskSystem {
	s := l.site(tier, d)
	s.name = fmt.Sprintf("%s%d_%d", partName, tier, databases)
	s.databases = databases
	s.newPostgres = openOnModelDisk(databases)
	s.newCassandra = containers.OpenCassandraOnModelDisk
	s.cassandraName = partName + edgeStore
	s.coldJava = true // the disks are the limit

	name := tierName(tier)
	if databases > 1 {
		name += fmt.Sprintf(", %d databases", databases)
	}
	return &diskSystem{oldSystem: l.oldSite(s), name: name, site: s}
}

func (l *lab) diskSQLite(d *dataset) *diskSystem {
	s := l.embeddedSite(d)
	return &diskSystem{oldSystem: l.oldSite(s), name: onSQLite, site: s}
}

// running returns a system on the same store with another binary.
func (d diskSystem) running(program string) *diskSystem {
	d.program = program
	if program != "" {
		d.name += " before"
	}
	return &d
}

func (d *diskSystem) add(p *part, load runner.Traffic, run measure) {
	p.add(compared(p.name, d.name), load, d, run)
}

// Enter implements [runner.Stage].
func (d *diskSystem) Enter(ctx context.Context) error {
	if s := d.site; s != nil {
		s.program = d.program
	}
	return d.oldSystem.Enter(ctx)
}

// postgres returns the server of each database.
func (d *diskSystem) postgres() []*baseline.Postgres {
	if d.site == nil {
		return []*baseline.Postgres{d.yardstick.pg}
	}
	return d.site.pg
}

// disks returns the disks of each kind of server.
func (d *diskSystem) disks() map[string][]*containers.ModelDisk {
	all := map[string][]*containers.ModelDisk{}
	for _, pg := range d.postgres() {
		all[database] = append(all[database], pg.Disk)
	}
	if d.site != nil && d.site.tier >= 4 {
		all[edgeStore] = []*containers.ModelDisk{d.site.cassandra.Disk}
	}
	return all
}

// at runs a step while all disks have the given speed. They have no limit at other times.
func (d *diskSystem) at(speed containers.DiskSpeed, step func() error) (err error) {
	d.speed = speed
	defer func() { d.speed = containers.DiskSpeed{} }()

	for _, disks := range d.disks() {
		for _, disk := range disks {
			if err := disk.SetSpeed(speed); err != nil {
				return err
			}
			defer func() { err = errors.Join(err, disk.SetSpeed(containers.DiskSpeed{})) }()
		}
	}
	return step()
}

// operations returns the disks' operations so far, by their names in Sample.Extra.
func (d *diskSystem) operations() (map[string]float64, error) {
	sums := map[string]float64{}
	for server, disks := range d.disks() {
		for _, disk := range disks {
			counted, err := disk.Operations()
			if err != nil {
				return nil, err
			}
			sums[server+"_reads"] += float64(counted.Reads)
			sums[server+"_writes"] += float64(counted.Writes)
			sums[server+"_flushes"] += float64(counted.Flushes)
		}
	}
	return sums, nil
}

// counting calls run, and adds the disk operations per request to its sample.
func (d *diskSystem) counting(run func() (runner.Sample, error)) (got runner.Sample, err error) {
	before, err := d.operations()
	if err != nil {
		return got, err
	}
	got, err = run()
	if err != nil {
		return got, err
	}

	after, err := d.operations()
	for name, n := range after {
		got.Set(name, (n-before[name])/float64(got.Done))
	}
	return got, err
}
