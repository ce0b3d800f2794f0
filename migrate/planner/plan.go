package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/migrate"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
)

// Control returns the migration control for the tier's service. own is the configuration that the
// process was given.
func Control(own config.Config, reg migrate.Registry, t *Tier) migrate.Control {
	home := ""
	if !t.Stores.Regions.IsHome() {
		home = t.Stores.Regions.View().Home
	}
	plan := func(ctx context.Context, from migrate.Side, q migrate.Request) (*migrate.Plan, error) {
		p := planner{own: own, t: t, reg: reg, Plan: &migrate.Plan{MaxRate: cmp.Or(q.MaxRate, migrate.DefaultMaxRate)}}
		return p.Plan, p.run(ctx, from, q)
	}
	return migrate.Control{Registry: reg, Current: t.Side, File: SideOf(t.Config).File, Home: home, Plan: plan}
}

// planner checks a migration before it starts. It changes nothing.
type planner struct {
	*migrate.Plan
	own config.Config
	t   *Tier
	reg migrate.Registry
}

func invalid(format string, args ...any) error {
	return likes.Errorf(likes.ErrInvalid, format+"; nothing was changed", args...)
}

// run fills in the plan: the route, the findings about its tiers, and the expected costs.
func (p planner) run(ctx context.Context, from migrate.Side, q migrate.Request) error {
	// The configuration in use may have changed since the record was written.
	now := SideOf(p.t.Config)
	from.File, from.Topic, from.Fingerprint = now.File, now.Topic, ""
	if q.Target == "" && p.needsNoFile(ctx) {
		from.File = ""
	}
	if err := p.describeRegions(ctx, &from); err != nil {
		return err
	}
	to, err := p.target(from, q)
	if err != nil {
		return err
	}

	p.Route = migrate.Route(from, to)
	if err := errors.Join(p.checkSlotMove(ctx), p.addRepartition(ctx, to, q)); err != nil {
		return err
	}
	if len(p.Route) == 1 {
		return p.checkDatabase(ctx, from, to)
	}
	if err := p.nameTopics(q); err != nil {
		return err
	}
	if err := p.avoidRetiredTopics(ctx); err != nil {
		return err
	}

	// Check each tier of the route.
	for i := 1; i < len(p.Route); i++ {
		if err := p.checkSide(ctx, p.Route[i-1], &p.Route[i]); err != nil {
			return err
		}
		if p.Route[i-1].Embedded != p.Route[i].Embedded && p.Feasible() {
			if err := p.checkOtherStore(ctx, p.Route[i]); err != nil {
				return err
			}
		}
	}
	if err := p.planRules(ctx, q.Target); err != nil {
		return err
	}
	if err := p.checkViews(ctx); err != nil {
		return err
	}

	// Estimate the work.
	if p.Edges, err = p.t.Walker.EstimateEdges(ctx, 0); err != nil {
		return err
	}
	if p.Counts, err = p.t.Auditor.Estimate(ctx); err != nil {
		return err
	}
	if users, err := p.t.Users.Unfinished(ctx, 1); err != nil {
		return err
	} else if len(users) > 0 {
		p.Fail("erasures", "an erasure or a merge is not finished", "a merge cannot be continued during a migration", "run `likectl erase resume` first")
	}
	if err := p.measure(ctx); err != nil {
		return err
	}
	p.adviseIndex()
	p.Explain()
	return nil
}

// needsNoFile reports whether the data folder alone can open every tier. A recorded path would break when the project is moved.
func (p planner) needsNoFile(ctx context.Context) bool {
	earlier, err := migrate.Load(ctx, p.reg)
	if err != nil {
		return false
	}
	if earlier.Exists() && earlier.Open()[0].File != "" { // that file may add rules
		return false
	}
	cfg := p.t.Config
	standard := config.Default()
	hasServers := len(cfg.Redis.Addrs)+len(cfg.Kafka.Addrs)+len(cfg.Cassandra.Addrs) > 0
	hasLayout := cfg.Kafka.Partitions != standard.Kafka.Partitions || cfg.Kafka.Stripes != standard.Kafka.Stripes
	return p.t.Side.Embedded && !hasServers && !hasLayout && len(cfg.Regions) == 0
}

// target returns the side that a request names.
func (p planner) target(from migrate.Side, q migrate.Request) (migrate.Side, error) {
	to := migrate.Side{Tier: q.To, Embedded: from.Embedded, File: from.File, Region: from.Region}
	names := from.RegionNames()
	if q.Target != "" {
		cfg, err := loadFile(q.Target)
		names = cfg.RegionNames()
		if err == nil {
			cfg = inRegion(cfg, migrate.Side{Tier: cfg.Tier}, from.Region)
			err = CheckBackends(cfg, true)
		}
		if err != nil {
			return to, invalid("--target: %v", err)
		}
		if q.To != 0 && q.To != cfg.Tier {
			return to, invalid("--to is %d, but %s configures tier %d", q.To, q.Target, cfg.Tier)
		}
		to = SideOf(cfg)
		to.Topic = ""
	}
	if to.Tier < 1 || to.Tier > tiers.Built {
		return to, invalid("name the tier to move to with --to, 1 to %d, or its configuration with --target", tiers.Built)
	}
	return p.withRegions(from, to, names)
}

// nameTopics assigns a topic to each tier of the route that has a log. Tiers 3 and 4 cannot share a topic. If the topic names
// collide, the tier without a configuration of its own gets its tier number appended to the name.
func (p planner) nameTopics(q migrate.Request) error {
	// A folder at tier 1 or 2 may have tier 3's records under the configured name, so tier 4 must not get that name.
	for i := 1; i+1 < len(p.Route); i++ {
		side := &p.Route[i]
		if side.Embedded && !side.Needs().Registers && p.Route[i+1].Needs().Registers {
			side.Topic = p.own.Kafka.Topic
		}
	}
	for i := len(p.Route) - 1; i > 0; i-- {
		side := &p.Route[i]
		if !side.Needs().Log {
			continue
		}
		cfg, err := Load(p.own, *side)
		if err != nil {
			return invalid("%v", err)
		}
		side.Topic = cfg.Kafka.Topic
		if !slices.ContainsFunc(p.Route, func(o migrate.Side) bool {
			return o.Topic == side.Topic && o.Needs().Registers != side.Needs().Registers
		}) {
			continue
		}
		if q.Target != "" && i == len(p.Route)-1 && !side.Embedded {
			return invalid("%s names the topic %s, which the service uses now; tiers 3 and 4 divide a topic differently, so set kafka.topic to a new name", q.Target, side.Topic)
		}
		side.Topic = fmt.Sprintf("%s-%d", side.Topic, min(side.Tier, RegionTier))
	}
	return nil
}

// avoidRetiredTopics rejects a topic that an earlier migration stopped using. That migration deleted the edges that the
// topic's records had created, so the store would look corrupt when compared with the topic. For an embedded tier,
// avoidRetiredTopics chooses a new topic name instead.
func (p planner) avoidRetiredTopics(ctx context.Context) error {
	r, err := migrate.Load(ctx, p.reg)
	for i := 1; i < len(p.Route); i++ {
		side := &p.Route[i]
		for n := 2; side.Embedded && slices.Contains(r.Retired, side.Topic); n++ {
			side.Topic = fmt.Sprintf("%s-%d-%d", p.own.Kafka.Topic, side.Tier, n)
		}
		if slices.Contains(r.Retired, side.Topic) && side.Needs().Registers != p.Route[i-1].Needs().Registers {
			p.Fail("target topic", fmt.Sprintf("topic %s was closed by an earlier migration or rollback", side.Topic),
				"its records are of edges that were deleted then", "give a --target whose kafka.topic has a new name")
		}
	}
	return err
}

// checkSide sets the fingerprint of one tier of the route, and checks that tier's backends.
func (p planner) checkSide(ctx context.Context, before migrate.Side, side *migrate.Side) error {
	regional := before.Needs().Regions || side.Needs().Regions
	if regional && (side.Embedded || side.File == before.File) {
		side.Topic = before.Topic
	}
	cfg, err := Load(p.own, *side)
	if err != nil {
		return invalid("%v", err)
	}
	if CheckBackends(cfg, true) != nil {
		return invalid("the configuration does not name the backends of tier %d; give one that does with --target FILE; "+
			"`%s` prints it", side.Tier, p.initCommand())
	}
	// Validate again, because the settings of tier 4 are not checked at lower tiers.
	if err := cfg.Validate(); err != nil && side.Needs().Registers {
		return invalid("the configuration does not suit tier %d: %v", side.Tier, err)
	}
	side.Fingerprint = Fingerprint(cfg)

	if side.Embedded { // embedded backends run in this process and need no check
		return nil
	}
	if !before.Embedded {
		if err := p.checkDatabase(ctx, before, *side); err != nil || !p.Feasible() {
			return err
		}
	}
	if regional && (&migrate.Record{Route: []migrate.Side{before, *side}}).Repartitions() {
		return p.checkNewTopic(ctx, cfg)
	}
	if regional {
		return p.checkRegions(ctx, cfg, before, *side)
	}

	// Skip an intermediate tier without a log. The last tier of the route has the same backends, or is embedded.
	if *side != p.Route[len(p.Route)-1] && !side.Needs().Log {
		return nil
	}
	running, err := p.reg.Peers(ctx, time.Minute)
	if err != nil {
		return err
	}
	for _, f := range doctor.Run(ctx, cfg, 2*max(len(running), 1)).Findings { // each instance has two tiers open
		// Ignore the finding that Postgres does not know the topic. The migration will register the topic.
		unknownTopic := strings.Contains(f.Check, "postgres") && strings.HasSuffix(f.Check, " topic")
		if !unknownTopic && !slices.Contains(p.Findings, f) {
			p.Findings = append(p.Findings, f)
		}
	}

	if side.Needs().Log && p.Feasible() {
		err = p.checkTopic(ctx, cfg)
	}
	if err == nil && side.Needs().Registers && !before.Needs().Registers && p.Feasible() {
		err = p.checkKeyspace(ctx, cfg)
	}
	return err
}

// initCommand returns the command that prints a target for the end of the route.
func (p planner) initCommand() string {
	tier := p.Route[len(p.Route)-1].Tier
	if file := p.Route[0].File; file != "" {
		return fmt.Sprintf("likectl config init --from %s --tier %d", usageerr.Quoted(file), tier)
	}
	return fmt.Sprintf("likectl config init --tier %d --set postgres.dsn=DSN", tier)
}

// checkKeyspace fails the plan unless the target's keyspace is empty. A rollback truncates that keyspace.
func (p planner) checkKeyspace(ctx context.Context, cfg config.Config) error {
	edges, err := openEdges(ctx, cfg)
	if err != nil {
		return err
	}
	keys, err := edges.ScanItems(ctx, store.Key{}, 1)
	if len(keys) > 0 {
		p.Fail("target keyspace", fmt.Sprintf("%v is not empty", edges), "its edges would appear as this service's likes",
			"set cassandra.keyspace in the target's configuration to a new name, and run `likectl schema up` with it")
	}
	return errors.Join(err, edges.Close())
}

// checkDatabase fails the plan if two tiers on Postgres do not have the same databases.
func (p planner) checkDatabase(ctx context.Context, from, to migrate.Side) error {
	if p.t.Side.Embedded || from.Embedded || to.Embedded {
		return nil
	}
	cfg, err := Load(p.own, to)
	if err != nil {
		return invalid("%v", err)
	}

	// The data must fit the target's number of databases.
	layout, err := tables.LayoutOf(ctx, p.t.Postgres[0].Tables())
	if err != nil {
		return err
	}
	if layout.InUse() && !to.Needs().Log {
		p.Fail("items", "items and text ids are spread by slot", fmt.Sprintf("tier %d needs them in the first database", to.Tier), "run `likectl slots spread --undo`")
	}
	want := len(p.t.Postgres)
	if !to.Needs().Log {
		want = 1
		if p.t.Stores.Follow != nil && p.t.Stores.Follow.Map().Home.Databases() > 1 {
			p.Fail("databases", "the slots are spread over several databases", fmt.Sprintf("tier %d has only one", to.Tier),
				"move all slots to database 0 with `likectl slots move`")
		}
	} else if len(cfg.Postgres.DSNs()) != want {
		p.Fail("databases", fmt.Sprintf("the target names %d databases and the service has %d", len(cfg.Postgres.DSNs()), want),
			"a migration does not move slots", "migrate with the same databases, then add others with `likectl slots move`")
		return nil
	}

	// Each of them must be the service's own database.
	for i, dsn := range cfg.Postgres.DSNs()[:want] {
		c := cfg.Postgres.Store(dsn)
		c.AllowUnsafe, c.Passive, c.Cached = true, true, true
		c.Writer = to.Writer(true)
		c.SchemaUp = Command("likectl schema up", cfg)
		db, err := postgres.Open(ctx, c)
		if err != nil {
			p.Fail("target database", err.Error(), "the target cannot be opened", "name the database that the service uses now")
			return nil
		}
		if db.HashUser(1) != p.t.Postgres[i].HashUser(1) || (i == 0 && p.isCopy(ctx, db)) {
			p.Fail("target database", fmt.Sprintf("%v is not the service's database", db), "tiers on Postgres share their database; likes would be missing in another",
				"name the database that the service uses now; to change databases, use likectl backup and likectl restore")
		}
		_ = db.Close() // read-only, so a close error loses nothing
	}
	return nil
}

// isCopy reports whether db seems to be a copy of the service's database. A copy has the same hash key, but lacks the
// heartbeats of the running instances. If this check misses a copy, the instances refuse that copy when they open the target.
func (p planner) isCopy(ctx context.Context, db *postgres.Store) bool {
	here, err1 := p.reg.Peers(ctx, 10*time.Second)
	there, err2 := db.Peers(ctx, time.Minute)
	return errors.Join(err1, err2) == nil && len(here) > 0 && len(there) == 0
}

// checkTopic rejects a topic that has records which these databases have not applied.
func (p planner) checkTopic(ctx context.Context, cfg config.Config) error {
	c := cfg.Kafka.Store()
	ends, err := TopicEnds(ctx, c)
	if errors.Is(err, ErrNoTopic) {
		return nil
	} else if err != nil {
		return err
	}
	ledgers := p.t.Stores.Ledgers(c.Topic)
	ledgers.Stripes = cfg.Layout().Stripes
	left, err := ledgers.Left(ctx, ends)
	if left > 0 {
		p.Fail("target topic", fmt.Sprintf("topic %s is not empty: it has %d records that this service has not applied", c.Topic, left),
			"they would be counted as this service's likes", "set kafka.topic in the target's configuration to a new name")
	}
	return err
}

// ErrNoTopic means that the brokers do not have a topic.
var ErrNoTopic = errors.New("set kafka.topic and kafka.addrs as the servers have them")

// TopicEnds returns where a topic ends, however many partitions it has.
func TopicEnds(ctx context.Context, c kafka.Config) ([]store.LogBounds, error) {
	found, err := kafka.Inspect(ctx, c)
	if err != nil {
		return nil, err
	}
	if found.Missing {
		return nil, fmt.Errorf("there is no topic %q: %w", c.Topic, ErrNoTopic)
	}
	c.Partitions = found.Partitions
	log, err := kafka.Open(ctx, c)
	if err != nil {
		return nil, err
	}
	ends, err := log.Bounds(ctx)
	return ends, errors.Join(err, log.Close())
}
