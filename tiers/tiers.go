// Package tiers defines each tier's guarantees, and assembles a tier from its
// stores.
package tiers

import (
	"time"

	"likectl/pkg/likes"
	"likectl/tiers/tier1"
)

// Engine names the database under tier 1.
type Engine string

// The engines of tier 1.
const (
	// Postgres is tier 1 as a service of any number of instances.
	Postgres Engine = "postgres"
	// SQLite is tier 1 embedded in one process.
	SQLite Engine = "sqlite"
)

// Contract returns the guarantees of tier 1 on the given engine.
func Contract(engine Engine) likes.Contract { return tier1.Contract(engine == SQLite) }

// Tier2 returns the guarantees of tier 2.
func Tier2() likes.Contract {
	return likes.Contract{
		Tier:           2,
		Name:           "Redis write-through over one Postgres",
		Ack:            likes.AckCommitted,
		CountStaleness: 3 * time.Second,
		EdgeStaleness:  3 * time.Second,
		ReadYourWrites: true,
		ExactChanged:   true,
		Losses: []likes.Loss{{
			Backend: "Redis",
			Away:    "nothing is lost or wrong: reads and writes go to Postgres alone, which is slower",
			Lost:    "nothing: it is filled again by reads",
		}, {
			Backend: "Postgres",
			Away: "likes get 202 accepted and wait in each instance's spool until it is back; reads return the last known values, marked stale, " +
				"or 503 if none is cached",
			Lost: "everything since the last backup; with a synchronous replica nothing: promote it",
		}, {
			Backend: "an instance's disk while Postgres is down",
			Away:    "that instance refuses writes until its disk or Postgres is back",
			Lost:    "the operations that this instance acknowledged with 202 and had not applied yet",
		}},
	}
}

// Tier3 returns the guarantees of tier 3. A count that lags the log by more than CountStaleness is flagged as stale. While
// Redis is down, has_liked results lag as much as the aggregators do.
func Tier3() likes.Contract {
	return likes.Contract{
		Tier:           3,
		Name:           "Kafka, aggregators, Redis, and Postgres by slots",
		Ack:            likes.AckLogged,
		CountStaleness: 3 * time.Second,
		EdgeStaleness:  3 * time.Second,
		ReadYourWrites: true,
		Losses: []likes.Loss{{
			Backend: "Kafka",
			Away: "likes get 202 accepted and wait in each instance's spool until it is back; reads continue, but counts stop advancing and are " +
				"marked stale",
			Lost: "acknowledged operations that were not counted yet; with three replicas nothing, as long as one in-sync replica survives",
		}, {
			Backend: "Redis",
			Away:    "nothing is lost: counts and memberships come from Postgres, which is slower; memberships lag as much as the log does",
			Lost:    "nothing: it is filled again",
		}, {
			Backend: "a Postgres",
			Away: "likes of its items get 202 accepted and wait in the log until it is back; their reads return the last known values, marked " +
				"stale, or 503 if none is cached; other items are unaffected",
			Lost: "operations since the last backup that have expired from the log (7 days); with a synchronous replica nothing: promote it",
		}, {
			Backend: "an instance's disk while Kafka is down",
			Away:    "that instance refuses writes until its disk or Kafka is back",
			Lost:    "the operations that this instance acknowledged with 202 and had not yet appended to the log",
		}},
	}
}

// Tier4 returns the guarantees of tier 4, which is tier 3 with the edges in
// Cassandra.
func Tier4() likes.Contract {
	c := Tier3()
	c.Tier, c.Name = 4, "Kafka, Cassandra, a Bloom filter, and hot counters in shards"
	for i, l := range c.Losses {
		if l.Backend == "a Postgres" {
			c.Losses[i].Lost = "with a synchronous replica nothing; otherwise views, shares, items and erasures since the last backup, " +
				"while the aggregators recount the likes"
		}
	}
	c.Losses = append(c.Losses, likes.Loss{
		Backend: "Cassandra",
		Away: "likes wait in the log and are answered accepted (202), counted when it is back; counts are served and say when they are stale; " +
			"has_liked answers from recent likes and the filter, and 503 where neither knows; lists answer 503",
		Lost: "edges since the last snapshot that the log no longer holds (7 days); with three replicas, nothing as long as two are left",
	})
	return c
}
