package scale

import (
	"context"
	"fmt"
	"os"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/pkg/config"
)

// exampleDSN names a host that cannot exist, so that commands which are pasted unchanged reach no database.
const exampleDSN = "postgres://likectl@db.example.com/likectl"

// migrationRecipe returns the shell commands that move the server to a tier on real backends.
func migrationRecipe(ctx context.Context, at service.Target, tier int, embedded bool) []string {
	file := fileOfServer(ctx, at)
	target := unusedFile(tier)

	// Write the target.
	var flags []string
	remark := "then put in your backends' addresses"
	if file != "" {
		flags = append(flags, "--from", cli.Word(file))
	} else {
		remark += "; if the server has a file, add --from FILE"
	}
	flags = append(flags, fmt.Sprint("--tier ", tier))
	if embedded || file == "" {
		flags = append(flags, "--set postgres.dsn="+exampleDSN)
	}
	commands := []string{fmt.Sprintf("%s > %s  # %s", cli.CommandLine("config init", flags), target, remark)}

	if embedded || config.NeedsOf(tier).Registers {
		commands = append(commands, cli.CommandLine("schema up", []string{"-c", target}))
	}

	// Migrate through the server that was observed. Its file has the issuer of the admin token.
	flags = []string{"--target", target, "--admin", cli.Word(at.Admin), "--data", cli.Word(at.Config.Data)}
	if file != "" {
		flags = append(flags, "-c", cli.Word(file))
	}
	return append(commands, cli.CommandLine("migrate plan", flags), cli.CommandLine("migrate run", flags)+" --execute")
}

// fileOfServer returns the configuration file that the server runs with, or "". It returns the command's own if the server
// does not answer, or names a file that is not here, as in a container.
func fileOfServer(ctx context.Context, at service.Target) string {
	var status migrate.Status
	err := at.With(ctx, service.Options{Migrate: true, AnyIDs: true}, func(svc *service.Service) (err error) {
		status, err = svc.Migrate(ctx, migrate.Request{Action: migrate.ActionStatus})
		return err
	})
	if err != nil || !exists(status.File) {
		return at.Config.File()
	}
	return status.File
}

// unusedFile names a tier's target. The shell would empty an existing file, which may be the server's.
func unusedFile(tier int) string {
	name := fmt.Sprintf("tier%d.yaml", tier)
	for n := 2; exists(name); n++ {
		name = fmt.Sprintf("tier%d-%d.yaml", tier, n)
	}
	return name
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
