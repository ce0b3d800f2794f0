package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/longtest"
)

// follow runs the commands under a heading of docs/backup.md.
func (s *service) follow(heading string) {
	s.t.Helper()
	s.followIn("backup.md", heading)
}

// followIn runs the commands under a heading of a page of the manual.
func (s *service) followIn(name, heading string) {
	s.t.Helper()
	page, err := os.ReadFile("../../docs/" + name)
	require.NoError(s.t, err)
	block := regexp.MustCompile("(?s)### " + heading + "\n.*?```sh\n(.*?)```").FindSubmatch(page)
	require.NotNil(s.t, block, heading)
	s.shell(string(block[1]))
}

func (s *service) storedLikes() int {
	n, err := strconv.Atoi(strings.TrimSpace(s.shell("sqlite3 likectl-data/likes.db 'select count(*) from edges where liked'")))
	require.NoError(s.t, err)
	return n
}

// killAfterLikes leaves a WAL with likes in it.
func (s *service) killAfterLikes(prefix string) {
	s.start()
	for n := range 20 {
		s.like(fmt.Sprint(prefix, n), "a")
	}
	s.stop(os.Kill)
}

func (s *service) requireSoundWith(likes int) {
	s.t.Helper()
	require.NotRegexp(s.t, "FAIL|WARN sqlite", s.doctor())
	s.start()
	s.awaitLikes("a", likes)
	s.run("reconcile", "--dry-run")
	s.stop(os.Interrupt)
}

func TestTheRecipesForSQLite(t *testing.T) {
	t.Parallel()
	longtest.Program(t, "sqlite3")
	const imported = 5000
	s := newService(t, 1)
	s.data = "likectl-data"
	s.shell(fmt.Sprintf("cp walk.yaml likectl.yaml; (echo user_id,item_type,item_id; seq -f 'u%%g,post,a' %d) >likes.csv", imported))
	s.run("import", "likes.csv", "--create")

	s.start()
	stop := s.keepLiking()
	s.follow("Copy the file")
	s.follow("Copy the file")
	require.Contains(t, s.doctor(), "and a WAL of")
	acknowledged := stop()
	s.stop(os.Interrupt)
	s.killAfterLikes("lost")
	s.follow("Restore a copy")
	restored := s.storedLikes()
	require.Greater(t, restored, imported)
	require.LessOrEqual(t, restored, imported+acknowledged)
	s.requireSoundWith(restored)

	s.shell("sqlite3 likectl-data/likes.db 'create table gone as select zeroblob(1000000); drop table gone'")
	s.killAfterLikes("kept")
	s.follow("Shrink the file")
	require.Equal(t, "0\n", s.shell("sqlite3 likectl-data/likes.db 'pragma freelist_count'"))
	s.requireSoundWith(restored + 20)

	s.start()
	s.like("last", "b")
	s.stop(os.Kill)
	s.shell(`read -r page size <<<"$(sqlite3 -readonly -separator ' ' likectl-data/likes.db \
		"select pageno - 1, pgsize from dbstat where name = 'edges' and pagetype = 'leaf' limit 1 offset 12")"
		dd if=/dev/zero of=likectl-data/likes.db bs=$size seek=$page count=1 conv=notrunc`)
	require.Contains(t, s.doctor(), "docs/backup.md#repair-a-damaged-file")
	s.follow("Repair a damaged file")
	saved := s.storedLikes() - 1
	t.Logf("the repair saved %d of %d likes", saved, restored+20)
	require.Greater(t, saved, imported*9/10)
	s.requireSoundWith(saved)
}

// keepLiking likes an item once, and then until stop is called, which returns how often.
func (s *service) keepLiking() (stop func() int) {
	s.like("busy", "a")
	done := make(chan int)
	go func() {
		for n := 1; ; n++ {
			select {
			case done <- n:
				return
			case <-s.t.Context().Done():
				return
			default:
				s.like(fmt.Sprint("busy", n), "a")
			}
		}
	}()
	return func() int { return <-done }
}
