package cli

import (
	"fmt"
	"io"
	"log/slog"

	"likectl/pkg/config"
)

// Logger returns the logger that the configuration asks for. It does not block if w does.
func Logger(cfg config.Log, w io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(cfg.Level)); err != nil {
		return nil, fmt.Errorf("log.level: %w", err)
	}

	out := &logWriter{out: w}
	log := slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level}))
	if cfg.Format == "json" {
		log = slog.New(slog.NewJSONHandler(out, &slog.HandlerOptions{Level: level, ReplaceAttr: readableTimes}))
	}
	out.lost = func(lines int) { log.Warn("the log's output had stalled, and some lines were dropped", "lines", lines) }
	return log, nil
}

// readableTimes formats durations as text. JSON logs would otherwise show nanoseconds.
func readableTimes(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		a.Value = slog.StringValue(a.Value.Duration().String())
	}
	return a
}
