// Drives the system's Firefox and WebKit, which Playwright cannot, with plain WebDriver calls.
import { execFileSync, spawn } from "node:child_process";
import { expect } from "@playwright/test";
import { freeAddress, root } from "./server";

const output = (program: string, ...args: string[]) => execFileSync(program, args, { encoding: "utf8" }).trim();

/** Firefox then contacts no host of its own. */
const offline = {
  "app.update.enabled": false,
  "datareporting.policy.dataSubmissionEnabled": false,
  "network.captive-portal-service.enabled": false,
  "network.connectivity-service.enabled": false,
  "network.dns.forceResolve": "127.0.0.1",
  "toolkit.telemetry.enabled": false,
};

export const engines = {
  Firefox: (port: string) => ({
    command: [output(`${root}testcontainers/scripts/tools.sh`, "geckodriver"), "--port", port],
    options: {
      "moz:firefoxOptions": { binary: "/usr/lib/firefox-esr/firefox-esr", args: ["-headless"], prefs: offline },
    },
  }),
  WebKit: (port: string) => ({
    command: ["xvfb-run", "-a", "WebKitWebDriver", `--port=${port}`],
    options: {
      "webkitgtk:browserOptions": {
        binary: output("sh", "-c", "ls /usr/lib/*/webkit2gtk-*/MiniBrowser | tail -1"),
        args: ["--automation"],
      },
    },
  }),
};

export interface Browser {
  open(url: string): Promise<unknown>;
  /** Returns an error as text, because `open` does not wait for its page. */
  evaluate(expression: string): Promise<unknown>;
  click(selector: string): Promise<unknown>;
}

async function send<T>(method: string, url: string, body?: object): Promise<T> {
  const headers = { "Content-Type": "application/json" };
  const response = await fetch(url, { method, headers, body: body && JSON.stringify(body) });
  const { value } = await response.json();
  if (!response.ok) throw new Error(`${url}: ${JSON.stringify(value)}`);
  return value;
}

export async function withBrowser(engine: keyof typeof engines, use: (browser: Browser) => Promise<void>) {
  const { origin, port } = new URL(`http://${await freeAddress()}`);
  const { command, options } = engines[engine](port);
  const driver = spawn("env", ["LANG=C.UTF-8", "WEBKIT_DISABLE_COMPOSITING_MODE=1", ...command], {
    detached: true,
    stdio: "ignore",
  });
  try {
    await expect(() => send("GET", `${origin}/status`)).toPass();
    const capabilities = { alwaysMatch: { ...options, pageLoadStrategy: "none" } };
    const { sessionId } = await send<{ sessionId: string }>("POST", `${origin}/session`, { capabilities });
    const session = `${origin}/session/${sessionId}`;
    await use({
      open: (url) => send("POST", `${session}/url`, { url }),
      evaluate: (expression) =>
        send("POST", `${session}/execute/sync`, { script: `return ${expression}`, args: [] }).catch(String),
      async click(value) {
        const found = await send<object>("POST", `${session}/element`, { using: "css selector", value });
        await send("POST", `${session}/element/${Object.values(found)[0]}/click`, {});
      },
    });
    await send("DELETE", session);
  } finally {
    if (driver.pid) process.kill(-driver.pid);
  }
}
