package reconcile

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// checkpointNote is the key of the stored note that holds the checkpoint.
	checkpointNote = "reconcile checkpoint"
	// saveEvery is how much work a killed scan loses. saveTimeout limits one save.
	saveEvery, saveTimeout = 10 * time.Second, 5 * time.Second
	// maxResumeAge keeps a scheduled command from taking last week's checks as its own.
	maxResumeAge = 24 * time.Hour
	// keepSkipped is how long a scan leaves a checkpoint that it has not used, so that the user can still choose it.
	keepSkipped = time.Minute
)

// Start says where a full scan begins if an earlier one is unfinished.
type Start string

// The ways to start. The zero value resumes a recent scan, unless a database has restarted since it began: a restart
// looks the same as a restore, after which all counters need a new check.
const (
	Resume  Start = "resume"
	Restart Start = "restart"
)

// Checkpoints keeps the position of an unfinished full scan in the store, so that any process can resume it.
type Checkpoints struct {
	Notes interface {
		Note(ctx context.Context, name string) (string, error)
		SetNote(ctx context.Context, name, text string) error
	}
	// Tier is the store's tier, on which the meaning of a position depends.
	Tier int
	// Epochs returns the epoch of each database.
	Epochs func(context.Context) ([]likes.Epoch, error)
}

// checkpoint is the state of a full scan between two pages.
type checkpoint struct {
	Tier         int
	Epochs       string
	Began, Saved time.Time
	// Outdated is set if a dry run has found a difference since, which may lie before the position.
	Outdated bool `json:",omitempty"`

	Step step
	// Key is the position among the counters, and Edge that in the check of text ids. Done is the step's work before them.
	Key     store.Key
	Edge    likes.Edge
	Done    int64
	Summary Summary
}

// saver writes a scan's checkpoints.
type saver struct {
	*Checkpoints
	due       time.Time
	notBefore time.Time
	stored    bool // the store has a checkpoint
	warned    bool
}

// resume takes over the checkpoint of an earlier scan, if it should. A dry run has no checkpoints.
func (w *Walk) resume(ctx context.Context) error {
	c := w.config.Checkpoints
	if c == nil || w.config.DryRun {
		return nil
	}

	epochs, err := c.Epochs(ctx)
	if err != nil {
		return err
	}
	text, err := c.Notes.Note(ctx, checkpointNote)
	if err != nil {
		return err
	}

	w.at.Tier = c.Tier
	w.at.Epochs = fmt.Sprint(epochs)
	w.saver = saver{Checkpoints: c, due: time.Now().Add(saveEvery), stored: text != ""}
	if w.config.Start == Restart { // at once, or a rerun after a kill would resume the earlier scan
		return w.clearCheckpoint(ctx)
	}

	var old checkpoint
	err = json.Unmarshal([]byte(text), &old)
	usable := err == nil && old.Tier == c.Tier && old.Step < steps
	if !usable {
		return nil
	}

	run := fmt.Sprintf("the run of %s, which had compared %d counters", old.Began.Format(time.RFC3339), old.Summary.Checked)
	if doubt := w.doubt(old); doubt != "" {
		w.saver.notBefore = time.Now().Add(keepSkipped)
		w.notify("not resuming %s:\n  %s; to resume it anyway, interrupt now and add --resume", run, doubt)
		return nil
	}

	old.Epochs = w.at.Epochs
	old.Outdated = false
	w.at = old
	w.sum = old.Summary
	w.notify("resuming %s; --restart starts over", run)
	return nil
}

// doubt returns the reason not to resume from a checkpoint, or "".
func (w *Walk) doubt(old checkpoint) string {
	switch {
	case w.config.Start == Resume:
		return ""
	case old.Epochs != w.at.Epochs:
		return "a database was restarted or restored"
	case old.Outdated:
		return "a dry run has found differences since"
	case time.Since(old.Saved) > maxResumeAge:
		return "it stopped over a day ago"
	default:
		return ""
	}
}

// outdateCheckpoint keeps the next full scan from skipping the differences that a dry run has found.
func (w *Walk) outdateCheckpoint(ctx context.Context) error {
	c := w.config.Checkpoints
	if c == nil || !w.config.DryRun || w.sum.Drifted+w.sum.ExtraVotes == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	text, err := c.Notes.Note(ctx, checkpointNote)
	if err != nil || text == "" {
		return err
	}
	var old checkpoint
	if err := json.Unmarshal([]byte(text), &old); err != nil {
		return err
	}
	old.Outdated = true
	marked, _ := json.Marshal(old) // plain data
	return c.Notes.SetNote(ctx, checkpointNote, string(marked))
}

// pageDone records that all work before the position in w.at is complete.
func (w *Walk) pageDone(ctx context.Context) {
	w.at.Summary = w.sum
	if time.Now().After(w.saver.due) {
		w.saveCheckpoint(ctx)
	}
}

// saveCheckpoint also works after the context has ended. A failure does not stop the scan.
func (w *Walk) saveCheckpoint(ctx context.Context) {
	s := &w.saver
	if s.Checkpoints == nil || time.Now().Before(s.notBefore) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	w.at.Saved = time.Now().UTC()
	text, err := json.Marshal(w.at)
	if err == nil {
		err = s.Notes.SetNote(ctx, checkpointNote, string(text))
	}
	s.due = time.Now().Add(saveEvery)
	s.stored = s.stored || err == nil
	if err != nil && !s.warned {
		s.warned = true
		w.notify("the position was not saved, so a later run may repeat work: %v", err)
	}
}

func (w *Walk) clearCheckpoint(ctx context.Context) error {
	if !w.saver.stored {
		return nil
	}
	w.saver.stored = false
	return w.saver.Notes.SetNote(ctx, checkpointNote, "")
}
