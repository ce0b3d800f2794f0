import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { test as base } from "@playwright/test";

export const binary = fileURLToPath(new URL("../../bin/likectl", import.meta.url));

export interface Server {
  url: string;
  admin: string;
  data: string;
  process: ChildProcess;
}

/** Runs a command of likectl and returns its standard output. */
export async function likectl(...args: string[]): Promise<string> {
  return (await promisify(execFile)(binary, args)).stdout.trim();
}

export async function freeAddress(): Promise<string> {
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  await once(listener.close(), "close");
  return `127.0.0.1:${port}`;
}

type Serve = (args?: string[], env?: Record<string, string>) => Promise<Server>;

/** A test whose `serve` starts `likectl serve` with an empty data folder. The server is killed with the test. */
export const test = base.extend<{ serve: Serve }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern
  serve: async ({}, use, info) => {
    const started: ChildProcess[] = [];
    let log = "";
    await use(async (args = [], env = {}) => {
      const [api, admin] = [await freeAddress(), await freeAddress()];
      const data = info.outputPath(`data-${started.length}`);
      const child = spawn(binary, ["serve", "--data", data, "--listen", api, "--admin-listen", admin, ...args], {
        env: { ...process.env, ...env },
        stdio: ["ignore", "ignore", "pipe"],
      });
      started.push(child);
      child.stderr.on("data", (text: Buffer) => {
        log += text;
      });
      await likectl("ready", "--admin", `http://${admin}`, "--wait", "2m");
      return { url: `http://${api}`, admin: `http://${admin}`, data, process: child };
    });
    for (const child of started) child.kill("SIGKILL");
    if (info.status !== info.expectedStatus) console.error(log);
  },
});
