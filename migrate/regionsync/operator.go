package regionsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/migrate"
	"likectl/pkg/store/kafka/mirror"
)

// Manual is the [Operator] of regions on real servers. It only watches and gives instructions.
type Manual struct {
	// File is the path of the target's configuration. Mesh returns the mirror flows between the target's regions.
	File string
	Mesh func() (mirror.Mesh, error)
	// Present is the path of the source's configuration, if its topic differs and must be mirrored too.
	Present string
	// Instances lists the servers of a region.
	Instances func(ctx context.Context, region string) ([]migrate.Member, error)
}

// Start implements [Operator].
func (m Manual) Start(ctx context.Context, region string) (string, error) {
	all, err := m.Instances(ctx, region)
	if err != nil || slices.ContainsFunc(all, func(i migrate.Member) bool { return i.Alive() && i.Aggregates }) {
		return "", err
	}
	return fmt.Sprintf("start the servers of %s, with a copy of the secret in their data folders or in LIKECTL_SECRET: `likectl serve -c %s --region %[1]s`", region, m.File), nil
}

// Stop implements [Operator].
func (m Manual) Stop(ctx context.Context, region string) (string, error) {
	all, err := m.Instances(ctx, region)
	for _, i := range all {
		if i.Alive() {
			return fmt.Sprintf("take the traffic away from %s and stop its servers, but not yet its backends; %s is running", region, i.Name), nil
		}
		if i.Spooled > 0 {
			return fmt.Sprintf("instance %s has stopped with operations in its spool; run it until they are applied or, if it is gone for good, "+
				"run `likectl migrate evict '%[1]s' --region %s --execute`", i.Name, region), nil
		}
	}
	return "", err
}

// Mirror implements [Operator].
func (m Manual) Mirror(ctx context.Context) (string, error) {
	mesh, err := m.Mesh()
	if err != nil {
		return "", err
	}
	var commands []string
	files, instruction := m.File, "start a MirrorMaker for each flow that does not deliver yet:"
	if m.Present != "" {
		files, instruction = m.Present+" --target "+m.File, "restart the MirrorMaker of each of these flows, so that it copies both topics:"
	}
	for _, f := range mesh.Probe(ctx, 5*time.Second) {
		if errors.Is(f.Err, mirror.ErrMisconfigured) {
			return "", fmt.Errorf("mirror from %s to %s: %w", f.From, f.To, f.Err)
		}
		if f.Err != nil {
			commands = append(commands, fmt.Sprintf("\n  likectl regions mirror-config -c %s --from %s --to %s > %[2]s.%[3]s.properties && connect-mirror-maker.sh %[2]s.%[3]s.properties",
				files, f.From, f.To))
		}
	}
	if len(commands) == 0 {
		return "", nil
	}
	return instruction + strings.Join(commands, ""), nil
}

// Discard implements [Operator]. It does nothing, because a person has to delete the backends.
func (Manual) Discard(string) error { return nil }
