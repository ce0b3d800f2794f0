package tiertools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/store/kafka/mirror"
	"likectl/tiers/tier5"
)

// settle is how long a difference between the counts of two regions must stay unchanged before it is reported. A
// difference that still changes may be only replication lag.
const settle = 3 * time.Second

// regionPair describes the replication from one region to another. Values that could not be measured are nil.
type regionPair struct {
	From       string   `json:"from"`
	To         string   `json:"to"`
	LagSeconds *float64 `json:"lag_seconds"`
	Compared   *int     `json:"compared"`
	Diverged   *int     `json:"diverged"`
	// Likes is the total number of likes by which the diverged counters differ.
	Likes    *int64   `json:"diverged_likes"`
	Problems []string `json:"problems"`
	// Home is the name of the home region. It is empty if no reachable region has recorded one.
	Home string `json:"home"`
}

// readRegions measures the replication lag between all regions. It then compares a sample of counts for each pair of regions.
func readRegions(ctx context.Context, cfg config.Config, timeout time.Duration, sample int) []regionPair {
	// Probe the flows while the regions are opened.
	var flows []mirror.Flow
	var all sync.WaitGroup
	all.Go(func() { flows = cfg.Mesh().Probe(ctx, timeout) })
	regions := make([]*service.Assembly, len(cfg.Regions))
	errs := make([]error, len(cfg.Regions))
	for i, r := range cfg.Regions {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			regions[i], errs[i] = service.OpenStores(ctx, cfg.In(r), planner.Databases, nil)
		})
	}
	all.Wait()

	pairs := make([]regionPair, len(flows))
	home := homeOf(ctx, regions)
	for i, f := range flows {
		pairs[i] = regionPair{From: f.From, To: f.To, Problems: []string{}, Home: home}
		if f.Err != nil {
			pairs[i].Problems = append(pairs[i].Problems, f.Err.Error())
		} else {
			pairs[i].LagSeconds = new(f.Lag.Round(time.Millisecond).Seconds())
		}
	}

	// Compare each pair of regions once, and record the result for both directions.
	for a := range regions {
		for b := range a {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, timeout+settle)
				defer cancel()
				var d tier5.Divergence
				err := errors.Join(errs[a], errs[b])
				if err == nil {
					d, err = tier5.Diverge(ctx, regions[a].Databases.Region(), regions[b].Databases.Region(), sample, settle)
				}

				both := []string{cfg.Regions[a].Name, cfg.Regions[b].Name}
				for i, f := range flows {
					if !slices.Contains(both, f.From) || !slices.Contains(both, f.To) {
						continue
					}
					p := &pairs[i]
					if err != nil {
						p.Problems = append(p.Problems, "counts not compared: "+err.Error())
					} else {
						p.Compared, p.Diverged, p.Likes = &d.Compared, &d.Diverged, &d.Likes
					}
				}
			})
		}
	}
	all.Wait()

	for _, r := range regions {
		if r != nil {
			_ = r.Close(context.WithoutCancel(ctx)) // read-only, so a close error loses nothing
		}
	}
	return pairs
}

func homeOf(ctx context.Context, regions []*service.Assembly) string {
	var newest tier5.Topology
	for _, r := range regions {
		if r == nil {
			continue
		}
		if t, _ := r.Databases.Region().Topology(ctx); t.After(newest) { // ignore the error: comparing the counts will report it
			newest = t
		}
	}
	return newest.Home
}

// printRegions prints the pairs. It returns an error if a measurement failed or if counts differ.
func printRegions(w io.Writer, output cli.Output, pairs []regionPair) (err error) {
	table := make([][]string, 0, 1+len(pairs))
	table = append(table, []string{"FROM", "TO", "LAG", "DIVERGED COUNTERS"})
	diverged := false
	var problems []string
	for _, p := range pairs {
		lag, counters := "?", "?"
		if p.LagSeconds != nil {
			lag = fmt.Sprintf("%.0f ms", *p.LagSeconds*1000)
		}
		if p.Compared != nil {
			counters = fmt.Sprintf("%d of %d", *p.Diverged, *p.Compared)
			if *p.Diverged > 0 {
				counters += ", by " + cli.Count(*p.Likes, "like")
				diverged = true
			}
		}
		for _, problem := range p.Problems {
			problems = append(problems, fmt.Sprintf("%s -> %s: %s", p.From, p.To, strings.Join(strings.Fields(problem), " ")))
		}
		table = append(table, []string{p.From, p.To, lag, counters})
	}

	switch {
	case output == cli.JSON:
		err = json.NewEncoder(w).Encode(pairs)
	case len(pairs) == 0:
		_, err = fmt.Fprintln(w, "there is only one region")
	default:
		err = cli.PrintTable(w, table)
		if err == nil && pairs[0].Home != "" {
			_, err = fmt.Fprintf(w, "The home region is %s.\n", pairs[0].Home)
		}
	}

	switch {
	case err != nil:
		return err
	case len(problems) > 0:
		return fmt.Errorf("likes wait in their region's log, for kafka.retention, until the flows work; read MirrorMaker's log\n  %s", strings.Join(problems, "\n  "))
	case diverged:
		return cli.WithCode(cli.Difference, errors.New("counts differ; if no region is catching up, `likectl regions verify --repair` copies missing likes, "+
			"and `likectl reconcile --all` in a region corrects its counts"))
	}
	return nil
}
