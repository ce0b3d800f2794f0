import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import * as http from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { test as base } from "@playwright/test";

export const root = fileURLToPath(new URL("../../..", import.meta.url));
export const binary = `${root}bin/likectl`;

/** Returns the name of an official image, or of its substitute on a machine that could not pull it. */
export const image = (name: string) =>
  execFileSync(`${root}testcontainers/images/substitute.sh`, { input: name, encoding: "utf8" });

export interface Server {
  url: string;
  admin: string;
  data: string;
  process: ChildProcess;
  /** Each of these returns a function that ends the outage. */
  freeze(): () => Promise<unknown>;
  kill(): Promise<() => Promise<unknown>>;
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

/** Serves requests on an origin of its own, and returns that. */
export async function listen(handler: http.RequestListener): Promise<string> {
  const server = http.createServer(handler);
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Serves a web site. `content` returns the text at a path. */
export const site = (content: (path: string) => string | Promise<string>) =>
  listen(async ({ url = "/" }, response) => {
    response.setHeader("Content-Type", `${url.endsWith(".js") ? "text/javascript" : "text/html"}; charset=utf-8`);
    response.end(await content(url));
  });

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
      const start = async () => {
        const child = spawn(binary, ["serve", "--data", data, "--listen", api, "--admin-listen", admin, ...args], {
          env: { ...process.env, ...env },
          stdio: ["ignore", "ignore", "pipe"],
        });
        started.push(child);
        child.stderr.on("data", (text: Buffer) => {
          log += text;
        });
        await likectl("ready", "--admin", `http://${admin}`, "--wait", "2m");
        return child;
      };
      const server: Server = {
        url: `http://${api}`,
        admin: `http://${admin}`,
        data,
        process: await start(),
        freeze() {
          server.process.kill("SIGSTOP");
          return async () => server.process.kill("SIGCONT");
        },
        async kill() {
          server.process.kill("SIGKILL");
          await once(server.process, "exit");
          return async () => {
            server.process = await start();
          };
        },
      };
      return server;
    });
    for (const child of started) child.kill("SIGKILL");
    if (info.status !== info.expectedStatus) console.error(log);
  },
});
