package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlite"
)

const (
	readAndWrite = 0o6 // R_OK|W_OK
	// others is a mask of the permission bits for everyone except the file's owner.
	others fs.FileMode = 0o077

	// Thresholds for free disk space, in bytes. SQLite rejects writes when the disk is full, and its WAL alone takes
	// 64 MiB. The check warns below lowSpace, and fails below noSpace.
	lowSpace = 2 << 30
	noSpace  = 256 << 20
	// secretSpace is the free space required if the data folder holds only the secret.
	secretSpace = 1 << 20

	// otherFiles is the number of file descriptors reserved for uses other than API connections.
	// The admin listener gets 64, and the rest are for the database and the Go runtime.
	otherFiles = 128
)

// folder checks the data folder and the secret. It returns nil if the folder cannot be inspected.
func (r *Report) folder(cfg config.Config) *datadir.Info {
	const check = "data folder"
	info, err := datadir.Inspect(cfg.Data)
	switch {
	case err != nil:
		r.bad(Fail, check, err.Error(), noStart, "name a folder that this user may use with --data")
		return nil
	case !info.Writable:
		r.bad(Fail, check, info.Path+" cannot be written to or created by this user", noStart,
			"run likectl as the folder's owner, or name another folder with --data")
	case !info.Exists:
		r.ok(check, info.Path+" is not there yet", "likectl serve creates it")
	case config.InPod():
		r.ok(check, info.Path, "Kubernetes sets the mode of a volume; every container that mounts it may read it")
	case info.Mode.Perm()&others != 0:
		r.bad(Warn, check, fmt.Sprintf("%s has the mode %04o", info.Path, info.Mode.Perm()),
			"other users of this machine may list it, or put files into it", "chmod 700 "+info.Path)
	default:
		r.ok(check, info.Path, "only its owner may enter it")
	}
	r.secret(info)
	r.space(cfg, info)
	return &info
}

func (r *Report) secret(info datadir.Info) {
	const check = "secret"
	switch {
	case info.Secret == nil && datadir.SecretSource(info.Path) != datadir.SecretIn(info.Path):
		r.ok(check, "32 bytes in LIKECTL_SECRET", "tokens can be issued and verified; all instances and commands need the same")
	case info.Secret == nil:
		r.ok(check, "32 bytes, readable by its owner only", "tokens can be issued and verified; instances behind one load balancer need the same secret")
	case datadir.SecretLost(info.Path):
		r.bad(Warn, check, datadir.SecretIn(info.Path)+" is missing, although the folder has a database",
			"the next start makes a new one, and earlier tokens and receipts are then invalid", "put your copy of the file back")
	case errors.Is(info.Secret, fs.ErrNotExist):
		r.ok(check, "not there yet", "it is created at the first start; instances behind one load balancer need the same, so copy it to the others")
	default:
		r.bad(Fail, check, info.Secret.Error(), "the service refuses to start, because tokens could be forged",
			"fix it as the message says; no like depends on it")
	}
}

func (r *Report) space(cfg config.Config, info datadir.Info) {
	const check = "disk"
	warn, fail := uint64(lowSpace), uint64(noSpace)
	means := "on a full disk likes are refused; acknowledged ones are safe"
	if cfg.Postgres.DSN != "" {
		warn, fail = secretSpace, secretSpace
		means = "only the secret is kept here; the disk of the database cannot be seen from here"
		if cfg.Needs().Cache {
			warn = uint64(cfg.Spool.MaxBytes) //nolint:gosec // Config.Validate has checked that it is positive
			means = "likes that were accepted with 202 wait here until they are applied; the disk of the database cannot be seen from here"
		}
	}
	found := fmt.Sprintf("%s of %s free", size(info.Free), size(info.Size))
	switch {
	case info.Free < fail:
		r.bad(Fail, check, found, means, "free some space, or move the folder to a larger disk")
	case info.Free < warn:
		r.bad(Warn, check, found, means, "free some space soon; also set an alert on free space")
	default:
		r.ok(check, found, means)
	}
}

// openFiles checks that the file descriptor limit is high enough for all allowed connections.
// Only the hard limit matters, because the Go runtime raises the soft limit to match it.
func (r *Report) openFiles(cfg config.Config) {
	const check = "open files"
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		r.bad(Warn, check, err.Error(), "the limit is not known", "see ulimit -Hn")
		return
	}
	need := uint64(max(0, cfg.HTTP.MaxConnections)) + uint64(max(0, cfg.Postgres.MaxConns)) + otherFiles
	found := fmt.Sprintf("%d allowed, %d needed for http.max_connections = %d", limit.Max, need, cfg.HTTP.MaxConnections)
	if limit.Max < need {
		r.bad(Warn, check, found, "file descriptors may run out: likes are refused under load, none is lost",
			fmt.Sprintf("raise the limit (ulimit -Hn, LimitNOFILE=%d in systemd), or lower http.max_connections", need))
		return
	}
	r.ok(check, found, "enough for all connections")
}

// noDatabase tells a new folder from one whose store has moved to Postgres. A lost database has a finding of its own.
func (r *Report) noDatabase(folder string) {
	const check = "sqlite"
	last, _ := datadir.LastServed(folder) // CheckDatabase fails for a damaged record
	_, secretErr := os.Stat(datadir.SecretIn(folder))
	_, served := datadir.LastAnnounced(folder)
	switch {
	case datadir.CheckDatabase(folder) != nil:
	case last.Postgres != "":
		r.bad(Warn, check, "no database; the folder last served "+last.Postgres, "that store was not checked", "give doctor its configuration with -c")
	case secretErr == nil, served:
		r.bad(Warn, check, "no database, although the folder has been used", "likectl serve creates an empty one",
			"if the folder has had likes, put likes.db back, or give doctor the configuration of their store with -c")
	default:
		r.ok(check, "no database yet", "likectl serve creates it in the data folder")
	}
}

// wholeFile reports an SQLite file that has lost commits.
func (r *Report) wholeFile(ctx context.Context, check, path string) {
	err := sqlite.CheckWhole(ctx, path)
	if err == nil {
		return
	}
	if pid := datadir.Holder(filepath.Dir(path)); pid != 0 {
		r.bad(Fail, check, fmt.Sprintf("%s or its WAL was deleted or replaced while process %d has it open", path, pid),
			"that process may have the only copy of the newest likes", "do not stop it yet; see docs/backup.md#a-deleted-file")
		return
	}
	r.bad(Fail, check, err.Error(), noStart, "copy the folder, and then do as the message says")
}

// sqlite checks the embedded database, including the integrity of every page.
func (r *Report) sqlite(ctx context.Context, cfg config.Config, info *datadir.Info) {
	const check = "sqlite"
	if !datadir.HasDatabase(info.Path) {
		r.noDatabase(info.Path)
		return
	}

	r.wholeFile(ctx, check+" WAL", info.Database)
	if mode := info.File.Mode().Perm(); mode&others != 0 && !config.InPod() { // fsGroup would undo a chmod
		r.bad(Warn, check+" file", fmt.Sprintf("%s has the mode %04o", info.Database, mode),
			"other users may read who likes what, or change it", "chmod 600 "+info.Database+"*")
	}
	if err := syscall.Access(info.Database, readAndWrite); err != nil {
		r.bad(Fail, check, info.Database+": "+err.Error(), noStart, "run this as the user that runs the service, or give the file to that user")
		return
	}

	found, err := sqlite.Inspect(ctx, info.Database)
	if err != nil {
		r.bad(Fail, check, err.Error(), noStart, "stop anything that uses the file, and restore a backup if it is damaged")
		return
	}
	summary := fmt.Sprintf("SQLite %s, %s, %s of it unused", found.Version, size(found.Bytes), size(found.Unused))
	if wal, err := os.Stat(info.Database + "-wal"); err == nil {
		summary += ", and a WAL of " + size(wal.Size())
	}
	if pid := datadir.Holder(info.Path); pid != 0 {
		summary = fmt.Sprintf("open in process %d, %s", pid, summary)
	}

	types, err := sqlite.Verify(ctx, info.Database)
	switch {
	case found.Schema == 0: // the database has no tables yet
	case err != nil:
		r.bad(Fail, check, err.Error(), "requests that touch the damaged pages fail, and likes there may be lost", "restore a backup, or recover the file as the message says")
		return
	default:
		r.itemTypes(cfg, types)
	}

	// The summary comes last in the report, after the schema.
	defer r.ok(check, summary, "every commit is flushed to this disk before it is acknowledged; losing the disk loses everything since the last backup")
	text := fmt.Sprintf("version %d, this program knows %d", found.Schema, found.Known)
	switch {
	case found.OldestCompatible > found.Known:
		r.bad(Fail, check+" schema", text, "a newer likectl has written it, and this one refuses to open it; the data is safe", "use that version or a later one")
	case found.Schema > found.Known:
		r.ok(check+" schema", text, "a newer likectl has written it, and this one can use it")
	case found.Schema < found.Known:
		r.ok(check+" schema", text, "likectl serve brings it up to date")
	default:
		r.ok(check+" schema", text, "up to date")
	}
}
