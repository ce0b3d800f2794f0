package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/logtest"
)

func TestAStalledOutputDoesNotBlockTheLog(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		unread, pipe := io.Pipe()
		log, err := Logger(config.Default().Log, pipe)
		require.NoError(t, err)

		began := time.Now()
		for range 2000 {
			log.Warn(strings.Repeat("x", 1000))
		}
		require.Equal(t, logPatience, time.Since(began))

		var read logtest.Buffer
		go func() { _, _ = io.Copy(&read, unread) }()
		synctest.Wait()
		require.NoError(t, pipe.Close())
		written := strings.Count(read.String(), "xxx\n")
		require.Greater(t, written, 900)
		require.Contains(t, read.String(), fmt.Sprintf("were dropped\" lines=%d\n", 2000-written))
	})
}
