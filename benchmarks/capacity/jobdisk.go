package capacity

import "math"

// This file estimates how long jobs wait for Postgres's disk. All results are seconds.

const (
	// diskReads and diskBytes are the random reads and the sequential bytes per second of a common cloud volume, which a
	// job has to itself.
	diskReads, diskBytes = 3000, 125e6
	// rowBytes is the size of a like in its table, without the indexes.
	rowBytes = 72
	// A recount sorts sortBytes at a time. With more than maxSorts, it reads by key.
	sortBytes, maxSorts = 2 << 30, 16
	// copyPasses is how often the move to tier 4 reads each like by key.
	copyPasses = 3
)

// edgesOnDisk returns how many of one database's likes are not in its memory.
func (p *Plan) edgesOnDisk() float64 {
	db := p.of(postgres)
	stored := db.Disk * headroom
	if p.Tier >= 4 || stored <= db.Memory {
		return 0
	}
	return p.Load.Edges / float64(db.Machines) * (1 - db.Memory/stored)
}

// readByKey returns the time to read every like by its key, in all databases at once.
func (p *Plan) readByKey() float64 { return p.edgesOnDisk() / diskReads }

// readInSequence returns the time to scan the likes of one database after the other.
func (p *Plan) readInSequence() float64 {
	return p.edgesOnDisk() * float64(p.of(postgres).Machines) * rowBytes / diskBytes
}

// sorts returns how many sorts the likes of one database need.
func (p *Plan) sorts() float64 {
	return math.Ceil(p.Load.Edges / float64(p.of(postgres).Machines) * rowBytes / sortBytes)
}

// recountReads returns the time for which a recount reads one database.
func (p *Plan) recountReads() float64 {
	if p.sorts() > maxSorts {
		return p.readByKey()
	}
	return p.sorts() * p.edgesOnDisk() * rowBytes / diskBytes
}
