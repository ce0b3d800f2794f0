package service_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/bubbletest"
)

func TestAStartWithAWrongClockKeepsEventIDs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		time.Sleep(time.Until(likes.ClockEpoch().AddDate(1, 0, 0)))
		cfg := config.Default()
		cfg.Data = t.TempDir()
		for views := 1; views <= 2; views++ {
			assembly, err := service.Assemble(t.Context(), cfg, service.Options{Serve: true})
			require.NoError(t, err)
			view := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 1}}, Event: likes.NewEventID(time.Now())}
			require.NoError(t, assembly.Tier.Service.Apply(t.Context(), []likes.Mutation{view})[0].Err)
			time.Sleep(2 * time.Minute)
			events, err := assembly.Databases.Tables()[0].Scan(t.Context(), tables.Events, nil, 10)
			require.NoError(t, err)
			require.NoError(t, assembly.Close(t.Context()))
			require.Len(t, events, views)
			time.Sleep(700 * 24 * time.Hour)
		}
	})
}

func TestTheSubstituteForRedisMayBeSlow(t *testing.T) {
	cfg := config.Default()
	cfg.Data = t.TempDir()
	cfg.Tier = 2
	assembly, err := service.Assemble(t.Context(), cfg, service.Options{Serve: true})
	require.NoError(t, err)
	require.NoError(t, assembly.Close(t.Context()))
	require.GreaterOrEqual(t, assembly.Config.Redis.Timeout, time.Second)
}
