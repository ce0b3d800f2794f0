package main

import (
	"context"
	"errors"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/porttest"
)

func TestMain(m *testing.M) {
	testscript.Main(containers.Tests{M: m}, map[string]func(){"likectl": main})
}

// TestScripts runs the real commands as people type them; testdata has a script
// per subject.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("API", porttest.MustAddr(t))
			env.Setenv("ADMIN", porttest.MustAddr(t))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits":   exits,
			"ready":   ready,
			"spooled": spooled,
		},
	})
}

// exits CODE COMMAND...: the command ends with exactly this exit code.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	err := ts.Exec(args[1], args[2:]...)
	code := 0
	if failed := new(exec.ExitError); errors.As(err, &failed) {
		code = failed.ExitCode()
	} else if err != nil {
		ts.Fatalf("%v", err)
	}
	if strconv.Itoa(code) != args[0] {
		ts.Fatalf("exit code %d, want %s", code, args[0])
	}
}

// ready ADDRESS: waits until the server and all its backends are ready. The first probe may be late on a busy machine.
func ready(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: ready ADDRESS")
	}
	ctx := context.Background()
	err := fleet.Until(ctx, time.Minute, func() error {
		response, err := fleet.Get(ctx, "http://"+args[0]+"/readyz")
		if err != nil {
			return err
		}
		healthy := strings.Contains(response.Body, `"mode":1,`) && !strings.Contains(response.Body, `"ok":false`)
		if response.Status != http.StatusOK || !healthy {
			return errors.New(response.Body)
		}
		return nil
	})
	if err != nil {
		ts.Fatalf("%s is not ready after a minute: %v", args[0], err)
	}
}
