// The entry point likectl/testing: a throwaway service for your tests. It runs the binary, so it needs Node.js.
import { spawn } from "node:child_process";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import { checkOptions } from "./check.js";
import { Likes } from "./server.js";

/** Without options, the service runs tier 1 with text ids, the change feed, top lists and erasure. */
export interface TestOptions {
  /** 1 to 5. Default: that of the configuration file, or 1. */
  tier?: number;
  /** The path of your configuration file. Its backends, addresses and data folder are not used. */
  config?: string;
  /** Overrides keys of the configuration, such as LIKECTL_LIMITS_ENABLED. The test's own LIKECTL_ variables are ignored. */
  env?: Record<string, string>;
  /** The path of likectl. Default: it is looked up in PATH. */
  binary?: string;
}

/** A running service and its client. */
export interface TestService extends Likes {
  /** `url` and `secret` are for an application that calls `new Likes` itself. The secret is in base64. */
  readonly url: string;
  readonly secret: string;
  /** Stops the service and deletes its data. It rejects with the service's log if the service has failed. */
  stop(): Promise<void>;
}

/** The line of JSON that `likectl test-server` prints when the service is ready. */
interface Report {
  url: string;
  secret: string;
  issuer: string;
  audience: string;
}

/** Limits a start and a stop, in milliseconds. */
const hangsAfter = 60_000;

/**
 * Starts an empty service, or rejects with the reason why it cannot. Each service has its own ports and data, so tests
 * may run in parallel. A service that you do not stop ends with the test's process, also if that is killed.
 */
export async function startService(options: TestOptions = {}): Promise<TestService> {
  checkOptions("startService", options, ["tier", "config", "env", "binary"]);
  const server = new ServerProcess(options);
  const { url, secret, issuer, audience } = await server.ready();
  return Object.assign(new Likes({ url, secret, issuer, audience }), { url, secret, stop: () => server.stop() });
}

/** `likectl test-server`, which runs until its standard input closes. */
class ServerProcess {
  readonly #binary: string;
  readonly #child;
  /** Resolves when the process has ended: to the reason if it has failed, or else to "". */
  readonly #ended: Promise<string>;
  #log = "";

  constructor({ tier, config, env, binary = "likectl" }: TestOptions) {
    const args = ["test-server"];
    if (config !== undefined) args.push("--config", config);
    if (tier !== undefined) args.push("--tier", String(tier));
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("LIKECTL_"));
    this.#binary = binary;
    this.#child = spawn(binary, args, { env: { ...Object.fromEntries(inherited), ...env } });
    this.#ended = new Promise((resolve) => {
      const advice = "install likectl with `make install` in its repository, or set the option binary";
      this.#child.on("error", (error) => resolve(`${error.message}; ${advice}`));
      this.#child.on("close", (code, signal) =>
        resolve(code === 0 ? "" : `${binary} ended with ${signal ?? `exit code ${code}`}`),
      );
    });
    this.#child.stderr.setEncoding("utf8").on("data", (text) => {
      this.#log += text;
    });
    // A forgotten service must not keep the test's process alive. The timer of #inTime does that during a start or a stop.
    this.#child.unref();
    for (const pipe of this.#child.stdio) (pipe as Socket | null)?.unref();
  }

  async ready(): Promise<Report> {
    const printed = new Promise<string>((resolve) => createInterface(this.#child.stdout).once("line", resolve));
    const line = await this.#inTime(Promise.race([printed, this.#ended]), "start");
    if (line.startsWith('{"url":')) return JSON.parse(line);
    this.#child.stdin.destroy();
    const failure = await this.#inTime(this.#ended, "start");
    throw this.#error("did not start", failure || `${this.#binary} printed no address, so it may not be likectl`);
  }

  async stop(): Promise<void> {
    this.#child.stdin.destroy();
    const failure = await this.#inTime(this.#ended, "stop");
    if (failure) throw this.#error("failed", failure);
  }

  /** Waits for a result, and kills the process if none comes. */
  #inTime<T>(result: Promise<T>, verb: string): Promise<T> {
    return new Promise((resolve, reject) => {
      const limit = setTimeout(() => {
        this.#child.kill("SIGKILL");
        reject(this.#error(`did not ${verb}`, `${this.#binary} hung for ${hangsAfter / 1000} s`));
      }, hangsAfter);
      result.then(resolve).finally(() => clearTimeout(limit));
    });
  }

  #error(what: string, reason: string): Error {
    return new Error(`likectl/testing: the service ${what}: ${reason}\n${this.#log}`.trim());
  }
}
