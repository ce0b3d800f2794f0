package tiertools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier5"
)

// NewAuditCmd returns the command.
func NewAuditCmd() *cobra.Command {
	var output cli.Output
	cmd := &cobra.Command{
		Use:   "audit --item TYPE:ID",
		Short: "Show an item's count in every region, and its history (tier 5)",
		Long: `Show an item's exact count in this region and, as far as they are configured or known:

  its count in every region, from the global counter store (global.dsn or global.keyspace)
  the latest versions of those counts (global.audit)
  while the item is hot, a HyperLogLog estimate of its likers from each region`,
		Example: "  likectl audit --item post:123 -c configs/tier5.yaml --region us-west",
		Args:    cobra.NoArgs,
	}
	var cfg config.Config
	cli.UseStores(cmd, &cfg)
	item := cmd.Flags().String("item", "", "the item, such as post:123")
	counter := cmd.Flags().String("counter", likes.Likes.String(), "likes, saves or a set from counter_types")
	limit := cmd.Flags().Int("limit", 20, "versions to show for each region, 1 to 10000")
	cli.OutputFlag(cmd, &output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		types, err := cfg.ItemTypes()
		if err != nil {
			return err
		}
		// With text ids, a large number is an item's stored key, as logs print it.
		k, err := cli.ParseKey(types, *counter, *item)
		name, text, _ := strings.Cut(*item, ":")
		_, known := types.Type(name)
		isText := cfg.IDs.Text().Of(ids.Items) && known && text != "" && k.Item.ID <= ids.FirstItem
		if isText {
			k, err = cli.ParseKey(types, *counter, name+":1") // the id is looked up below
		}
		switch {
		case err != nil:
			return fmt.Errorf("--item and --counter: %w", err)
		case *limit < 1 || *limit > 10_000:
			return cli.Usagef("--limit is %d, want 1 to 10000", *limit)
		case !cfg.Needs().Regions || cfg.Embedded:
			return cli.Usagef("give the configuration of a tier 5 service on real backends with -c; to compare a count with its likes, use `likectl reconcile --item`")
		}
		a, err := service.OpenPublished(cmd.Context(), cfg)
		if err != nil {
			return err
		}
		if isText {
			k.Item.ID, err = service.Key[likes.ItemID](cmd.Context(), a.Codec, ids.Items, ids.Fresh, text)
		}
		var r auditReport
		if err == nil {
			r, err = readAudit(cmd.Context(), a.Regions.Publisher(), k, *limit)
		}
		if err == nil {
			err = r.print(cmd.OutOrStdout(), output, cfg)
		}
		return errors.Join(err, a.Close(context.WithoutCancel(cmd.Context())))
	}
	return cmd
}

type auditVersion struct {
	Region  string    `json:"region"`
	Count   int64     `json:"count"`
	Version int64     `json:"version,string"`
	AsOf    time.Time `json:"as_of"`
}

type auditEstimate struct {
	Merged   int64            `json:"merged"`
	ByRegion map[string]int64 `json:"by_region"`
}

type auditReport struct {
	Count    int64          `json:"count"`
	Estimate *auditEstimate `json:"estimated_likers"`
	Regions  []auditVersion `json:"regions"`
	Versions []auditVersion `json:"versions"`
}

func appendVersions(to []auditVersion, counts []store.RegionCount) []auditVersion {
	for _, c := range counts {
		to = append(to, auditVersion{c.Region, c.N, c.Version, c.At.UTC()})
	}
	return to
}

func readAudit(ctx context.Context, p *tier5.Publisher, k store.Key, limit int) (r auditReport, err error) {
	own, err := p.Own.Counts(ctx, []store.Key{k})
	if err != nil {
		return r, err
	}
	r = auditReport{Count: own[0].N, Regions: []auditVersion{}, Versions: []auditVersion{}}
	seeded := false
	if store.Sharded(own[0].Version) {
		seeded, err = p.Sketches.Seeded(ctx, k, store.Generation(own[0].Version))
	}
	if seeded {
		r.Estimate = &auditEstimate{}
		r.Estimate.ByRegion, r.Estimate.Merged, err = p.Sketches.Estimate(ctx, k)
	}
	if err != nil || p.Global == nil {
		return r, err
	}
	counts, err := p.Global.Get(ctx, k)
	r.Regions = appendVersions(r.Regions, counts)
	for i := 0; err == nil && i < len(r.Regions); i++ {
		counts, err = p.Global.Versions(ctx, k, r.Regions[i].Region, limit)
		r.Versions = appendVersions(r.Versions, counts)
	}
	slices.SortStableFunc(r.Versions, func(a, b auditVersion) int { return b.AsOf.Compare(a.AsOf) })
	return r, err
}

func (r auditReport) print(w io.Writer, output cli.Output, cfg config.Config) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(r)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "exact count in %s: %d\n", cfg.Region, r.Count)
	if e := r.Estimate; e != nil {
		fmt.Fprintf(&b, "estimated likers, unlikes not subtracted: about %d", e.Merged)
		for _, name := range cfg.RegionNames() {
			fmt.Fprintf(&b, "; from %s %d", name, e.ByRegion[name])
		}
		b.WriteString("\n")
	}
	section := func(title string, versions []auditVersion, none string) {
		if fmt.Fprintf(&b, "\n%s:\n", title); len(versions) == 0 {
			b.WriteString(none + "\n")
			return
		}
		table := [][]string{{"REGION", "COUNT", "VERSION", "AS OF"}}
		for _, v := range versions {
			table = append(table, []string{v.Region, fmt.Sprint(v.Count), fmt.Sprint(v.Version), v.AsOf.Format(time.RFC3339)})
		}
		_ = cli.PrintTable(&b, table) // writing to memory cannot fail
	}
	section("global counter store", r.Regions, "nothing; it needs global.dsn or global.keyspace, and a like")
	section("history", r.Versions, "none; it is kept for changes made while global.audit is true")
	_, err := io.WriteString(w, b.String())
	return err
}
