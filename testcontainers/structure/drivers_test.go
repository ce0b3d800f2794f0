package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACommandMayNotReachADriver(t *testing.T) {
	files, known := token.NewFileSet(), map[string]*types.Package{}
	check := func(path, code string) error {
		file, err := parser.ParseFile(files, path, code, 0)
		require.NoError(t, err)
		config := types.Config{Importer: importFunc(func(path string) (*types.Package, error) { return known[path], nil })}
		info := types.Info{Uses: map[*ast.Ident]types.Object{}}
		known[path], err = config.Check(path, files, []*ast.File{file}, &info)
		require.NoError(t, err)
		return reachesDriver(path, info.Uses)
	}
	require.NoError(t, check("github.com/redis/go-redis/v9", "package redis; type Client struct{}"))
	require.Error(t, check("likectl/app", `package app; import "github.com/redis/go-redis/v9"
		type Config struct{ Cache []cache }; type cache struct{}; func (cache) open() *redis.Client { return nil }
		type Narrow interface{ Close() error }; func Open() Narrow { _ = Config{}; return nil }`))
	require.NoError(t, check("likectl/cmd/a", `package a; import "likectl/app"; var _ = app.Open()`))
	require.ErrorContains(t, check("likectl/cmd/b", `package b; import "likectl/app"; var _ app.Config`), "redis/v9.Client by Config.Cache.open")
}
