package apptest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/longtest"
)

func TestNodeOptionsAndFailures(t *testing.T) {
	p := newNPMProject(t)
	p.add("options.test.mjs")
	p.write("likectl.yaml", production)
	require.Contains(t, p.run("node", "--test", "--test-reporter=tap"), "# pass 3\n")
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

func TestThePackageWorksInJestAndVitest(t *testing.T) {
	longtest.Only(t, "apps")
	p := newNPMProject(t)
	p.run("npm", "install", "--no-audit", "--ignore-scripts", "--prefer-offline",
		"jest@30", "jest-environment-jsdom@30", "@babel/plugin-transform-modules-commonjs@7", "vitest@3", "jsdom@26", "happy-dom@21")
	p.add("dom.test.js")
	for _, name := range []string{"jest.config.cjs", "jsdom-with-fetch.cjs"} {
		p.write(name, example(t, name))
	}
	for _, environment := range []string{"node", "./jsdom-with-fetch.cjs"} {
		p.run("npx", "jest", "--env", environment)
	}
	for _, environment := range []string{"jsdom", "happy-dom"} {
		p.run("npx", "vitest", "run", "--globals", "--environment", environment)
	}
}
