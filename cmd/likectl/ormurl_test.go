package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestTheDatabaseURLOfAnORM(t *testing.T) {
	t.Parallel()
	dsn := containers.SharedPostgres(t).Database(t) + "&schema=public&connection_limit=5&pgbouncer=true&serverVersion=15&charset=utf8"
	s, file := onPostgres(t, "", dsn, "")
	s.start()
	s.like("1", "1")
	s.awaitLikes("1", 1)

	s.writeFile("walk.yaml", strings.Replace(file, "charset=utf8", "sslaccept=strict", 1))
	for _, command := range []string{"schema up", "export"} {
		out := s.fails(2, strings.Fields(command)...)
		require.Regexp(t, "sslaccept.*remove", out)
		require.NotContains(t, out, "password")
	}
}
