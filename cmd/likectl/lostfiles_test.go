package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/backup"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/childtest"
	"likectl/testcontainers/support/longtest"
)

func (s *service) path(name string) string { return filepath.Join(s.dir, s.data, name) }

func (s *service) shell(script string) string {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), "bash", "-eo", "pipefail", "-c", script)
	cmd.Dir = s.dir
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, "%s\n%s", script, out)
	return string(out)
}

// copied returns a stopped service on a copy of the files of s.
func (s *service) copied(t *testing.T) *service {
	c := newService(t, s.tier)
	c.shell(fmt.Sprintf("cp -a %q/. .", s.dir))
	return c
}

// oldBackup writes a backup whose name is some days old.
func (s *service) oldBackup(days int) string {
	path := filepath.Join(s.dir, "backups", backup.DatedName(time.Now().AddDate(0, 0, -days)))
	require.NoError(s.t, os.MkdirAll(filepath.Dir(path), 0o700))
	s.run("backup", path)
	return path
}

func TestAFolderWithoutOneOfItsFiles(t *testing.T) {
	t.Parallel()
	for _, tier := range []int{1, 3} {
		whole := newService(t, tier)
		whole.start()
		whole.like("ann", "a")
		whole.oldBackup(20)
		if tier == 3 { // the second like stays in the log
			whole.stop(os.Interrupt)
			whole.start("--roles", "api")
		}
		whole.like("bob", "a")
		whole.stop(os.Interrupt)
		for _, name := range whole.filesToLose() {
			for how, command := range map[string]string{"removed": "rm", "emptied": "truncate -s 0"} {
				t.Run(fmt.Sprintf("tier %d, %s %s", tier, name, how), func(t *testing.T) {
					t.Parallel()
					s := whole.copied(t)
					s.shell(command + " data/" + name)
					s.requireWholeOrNamed(filepath.Base(name))
				})
			}
		}
	}
}

// filesToLose leaves the log's files that hold nothing to the night.
func (s *service) filesToLose() (names []string) {
	vital := []string{"likes.db", "meta.json", "topics.json", "0.dat", "spool.db"}
	require.NoError(s.t, fs.WalkDir(os.DirFS(s.path("")), ".", func(name string, entry fs.DirEntry, err error) error {
		chosen := longtest.Pick(s.tier == 1 || slices.Contains(vital, entry.Name()), true)
		if chosen && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	require.Contains(s.t, names, "likes.db")
	return names
}

func (s *service) requireWholeOrNamed(file string) {
	report := s.doctor()
	forBackup := s.copied(s.t)
	summary, err := forBackup.begin("backup", "--dir", "backups", "--keep", "14d")()
	if err == nil {
		require.Contains(s.t, summary, "likes 2,")
		require.NotContains(s.t, report, "FAIL")
		s.start()
		s.awaitLikes("a", 2)
		if file == "secret" {
			require.Contains(s.t, report, "WARN secret")
			require.Contains(s.t, s.log.String(), "no secret")
		}
		return
	}
	require.ErrorContains(s.t, err, file)
	require.Contains(s.t, forBackup.shell("likectl restore --check backups/*"), "likes 1,")
	require.Regexp(s.t, `FAIL [^>]*`+file, report)
	_, err = s.begin("serve", "--listen", s.takenAddress(), "--admin-listen", s.admin)()
	require.ErrorContains(s.t, err, file)
}

func TestALostDatabaseIsRestoredOrGivenUp(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.start()
	s.like("ann", "a")
	s.stop(os.Interrupt)
	older := s.oldBackup(21)
	last := s.oldBackup(20)

	s.shell("likectl schema up --data other; cp other/likes.db data/")
	require.Contains(t, s.refusesToServe(), "this folder belongs to store")
	require.Contains(t, s.fails(2, "backup", last), "this folder belongs to store")
	require.Contains(t, s.doctor(), "this folder belongs to store")

	s.shell("rm data/likes.db")
	require.Contains(t, s.fails(2, "schema", "up", "--data", "data"), "is missing or empty")
	s.run("restore", last)
	for range 2 {
		s.run("schema", "identity", "--new")
	}
	require.Contains(t, s.run("export"), "ann")

	s.shell("find data -mindepth 1 ! -name secret -delete")
	s.start()
	require.Contains(t, s.bare("backup", "--dir", "backups", "--keep", "14d", "--dry-run"), "last backup of another store")
	require.Contains(t, s.bare("backup", "--dir", "backups", "--keep", "14d"), "last backup of another store")
	require.NoFileExists(t, older)
	s.stop(os.Interrupt)
	s.run("restore", last) // into a folder that has served an empty store
	require.Contains(t, s.run("export"), "ann")
}

func TestAServerNoticesThatItsDatabaseIsDeleted(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.start()
	s.shell("mv data moved")
	s.like("ann", "a")
	s.shell("mv moved data; rm data/likes.db")
	s.answers("503", "POST", "/v1/like", bodyOf(edge{"bob", "a", "likes"}))
	s.awaitLog(s.log, "likes.db was deleted")
	s.in(s.admin, func() { s.until("backup FILE --no-wait", "GET", "/readyz", "") })
	s.in(s.admin, func() { require.NotContains(t, s.request(t, "GET", "/readyz", ""), "are safe") })
	require.Contains(t, s.doctor(), "do not stop")
	require.Contains(t, s.bare("backup", "rescued", "--no-wait"), "likes 1,")
	require.NoFileExists(t, s.path("likes.db"))
}

func TestDoctorTellsAUsedFolderFromANewOne(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.start()
	s.stop(os.Kill)
	s.shell("cd data; rm -f likes.db likes.db-wal secret store.json feed-end.json")
	require.Contains(t, s.doctor(), "is missing or empty")
	s.shell("rm data/likes.db*")
	require.Contains(t, s.doctor(), "WARN sqlite: no database, although")
}

func TestAnExchangedFileDoesNotGetTheWAL(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.killAfterLikes("fan")
	s.shell("likectl schema up --data other; mv data/likes.db right.db; cp other/likes.db data/")
	_, err := s.begin("serve", "--listen", s.takenAddress(), "--admin-listen", s.admin)()
	require.ErrorContains(t, err, "likes.db")
	s.shell("cmp other/likes.db data/likes.db; mv right.db data/likes.db")
	s.start()
	s.answers(`"likes":20,`, "GET", countOf("a"), "")
}

func TestARescuedFolderAppliesItsLogOnce(t *testing.T) {
	t.Parallel()
	longtest.Program(t, "sqlite3")
	s := newService(t, 3)
	s.writeFile("walk.yaml", walkConfig+"events: {retention: 2s}")
	s.start()
	s.like("ann", "a")
	s.like("bob", "b")
	s.answers("20", "POST", "/v1/view", `{"item_type":"post","item_id":"a"}`)
	s.until(`"views":1`, "GET", countOf("a"), "")
	require.Eventually(t, func() bool {
		return s.shell("sqlite3 -readonly -cmd '.timeout 60000' data/likes.db 'select count(*) from tally_events'") == "0\n"
	}, time.Minute, 100*time.Millisecond, "the view's id expires")
	s.shell("rm data/likes.db")
	s.like("bob", "a")
	s.run("backup", "rescued", "--no-wait")
	s.stop(os.Kill)
	s.shell("rm data/likes.db*; likectl schema up --data other; likectl backup other.backup --data other")
	require.Contains(t, s.fails(2, "restore", "other.backup"), "kafka/ has the likes of store")
	s.run("restore", "rescued")
	require.Contains(t, s.run("backup", "after"), "likes 3, saves 0, records of unlikes 0, views 1,")
}

func TestBackupsOutliveAJumpOfTheClock(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.run("schema", "up", "--data", "data")
	expired := s.oldBackup(750)
	before := []string{s.oldBackup(731), s.oldBackup(730)}
	for range 2 {
		require.Contains(t, s.bare("backup", "--dir", "backups", "--keep", "14d"), "the clock may have jumped")
		require.NoFileExists(t, expired)
		require.FileExists(t, before[0])
	}
	s.oldBackup(4)
	s.oldBackup(-700)
	require.Contains(t, s.bare("backup", "--dir", "backups", "--keep", "14d"), "dated in the future")
	require.NoFileExists(t, before[1])
}

func TestAFullDiskIsNamed(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.run("schema", "up", "--data", "data")
	s.oldBackup(20)
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `exec 2>&1
		mkdir small && mount -t tmpfs -o size=2m tmpfs small && cp -a data backups small/ || exit
		cat /dev/zero >small/rest
		likectl serve --data small/data --listen $0 --admin-listen $1
		likectl backup --data data --dir small/backups --keep 14d || true`, s.takenAddress(), s.admin)
	cmd.Dir = s.dir
	output := childtest.FullDisk(t, cmd)
	require.Contains(t, output, "likes.db is full")
	require.Contains(t, output, "to make room")
}

func TestATrialFolderMovesToPostgres(t *testing.T) {
	t.Parallel()
	s := newService(t, 3)
	s.writeFile("walk.yaml", walkBackends+textIDs+"items: {types: {post: 2, recipe: 1}}\nlikers: {service: [saves]}")
	s.start()
	s.like("ann", "a")
	s.like("bob", "a")
	dsn := containers.SharedPostgres(t).Database(t)
	s.writeFile("target.yaml", fmt.Sprintf("tier: 1\npostgres: {dsn: %q}\n%s", dsn, textIDs))
	s.bare("schema", "up", "-c", "target.yaml")
	require.Contains(t, s.bare("migrate", "--target", "target.yaml", "--execute"), "kafka/")
	s.run("erase", "--user", "bob")
	require.Contains(t, s.fails(4, "erase", "verify", "--user", "bob", "--admin", "http://"+s.admin), "likes.db")
	s.stop(os.Interrupt)
	verify, err := s.bareCommand("erase", "verify", "--user", "bob", "-c", "target.yaml").CombinedOutput()
	require.EqualError(t, err, "exit status 4", "%s", verify)
	s.shell("rm data/likes.db*")
	s.bare("erase", "verify", "--user", "bob", "-c", "target.yaml")

	require.Contains(t, s.bare("backup", "file", "-c", "walk.yaml"), "likes 1,", "the old file follows the move")
	require.Contains(t, s.bare("export", "-c", "target.yaml"), "post", "the target lacks the item types")
	report, _ := s.bareCommand("doctor", "-c", "target.yaml").Output()
	require.Contains(t, string(report), "items.types")
	require.Contains(t, s.bare("erase", "--user", "bob", "-c", "target.yaml"), "kafka/")
	s.shell("rm -r data/kafka")
	require.NotContains(t, s.bare("erase", "--user", "cy", "-c", "target.yaml"), "kafka/")

	s.startWithoutFile("LIKECTL_POSTGRES_DSN="+dsn, "LIKECTL_IDS_USERS=text", "LIKECTL_IDS_ITEMS=text",
		"LIKECTL_ITEMS_TYPES={post: 2, recipe: 1}", "LIKECTL_LIKERS_SERVICE=saves", "LIKECTL_VISIBILITY_CACHE=20ms")
	s.awaitLikes("a", 1)
	s.answers(`"hidden":true`, "GET", "/v1/likers?item_type=post&item_id=a&counter=saves&user_id=ann", "")
	require.NoFileExists(t, s.path("likes.db"))
}

func TestAnEmbeddedMigrationOutlivesItsFile(t *testing.T) {
	t.Parallel()
	for name, file := range map[string]string{"a plain file": "embedded: true\n", "a file with a layout": walkBackends} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, 1)
			s.writeFile("walk.yaml", file)
			s.start()
			s.like("1", "1")
			s.run("backup", "file")
			s.run("migrate", "--to", "3", "--execute")
			s.stop(os.Interrupt)
			require.Equal(t, file == walkBackends, strings.Contains(s.shell("cat data/migration.json"), "walk.yaml"))
			moved := s.copied(t)
			s.shell("rm walk.yaml")
			moved.start()
			moved.awaitLikes("1", 1)
			require.NotContains(t, moved.log.String(), s.dir)
			require.Contains(t, moved.doctor(), "WARN substitutes")
			require.Contains(t, moved.fails(1, "schema", "rename-type", "post", "article"), "stop its server")
			moved.stop(os.Interrupt)
			require.Contains(t, moved.fails(1, "restore", "file"), "a new data folder with --data")
			moved.shell("rm data/likes.db* data/store.json")
			require.Contains(t, moved.refusesToServe(), "data/kafka shows")
		})
	}
}
