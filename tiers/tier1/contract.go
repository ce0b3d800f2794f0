package tier1

import "likectl/pkg/likes"

// Contract returns the guarantees of tier 1 on Postgres, or on embedded SQLite.
func Contract(embedded bool) likes.Contract {
	c := likes.Contract{
		Tier:             1,
		Name:             "one Postgres",
		Ack:              likes.AckCommitted,
		ReadYourWrites:   true,
		ExactChanged:     true,
		CountEqualsEdges: true,
		Losses: []likes.Loss{{
			Backend: "Postgres",
			Away:    "writes get 503, and nothing is accepted; so do reads, unless a replica answers them (postgres.replica_reads)",
			Lost:    "everything since the last backup; with a synchronous replica nothing",
		}},
	}
	if embedded {
		c.Name = "embedded SQLite"
		c.Losses = []likes.Loss{{
			Backend: "the data folder",
			Away:    "no reads and no writes: 503, nothing is accepted",
			Lost:    "everything since the last copy of the folder",
		}}
	}
	return c
}
