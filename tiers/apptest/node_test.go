package apptest

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNodeOptionsAndFailures(t *testing.T) {
	p := newNPMProject(t)
	script, err := os.ReadFile("testdata/options.test.mjs")
	require.NoError(t, err)
	p.write("options.test.mjs", string(script))
	p.write("likectl.yaml", production)
	require.Contains(t, p.run("node", "--test", "--test-reporter=tap"), "# pass 2\n")
	require.Empty(t, p.services())

	for name, end := range map[string]string{"forgets the service": "", "is killed": `process.kill(process.pid, "SIGKILL");`} {
		p.write("main.mjs", `import { readdirSync } from "node:fs";
			import { startService } from "likectl/testing";
			await startService({ tier: 3 });
			console.log(readdirSync(process.env.TMPDIR).join());`+end)
		out, _ := p.command("node", "main.mjs").Output() // the output shows that it ran
		require.Contains(t, string(out), "likectl-test-", name)
		require.Eventually(t, func() bool { return len(p.services()) == 0 }, time.Minute, 20*time.Millisecond, "a test that %s", name)
	}
}
