// The entry point likectl/testing: a throwaway service for your tests. It runs the binary, so it needs Node.js.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { checkOptions } from "./check.js";
import { Likes } from "./server.js";
/** Limits a start and a stop, in milliseconds. */
const hangsAfter = 60_000;
/**
 * Starts an empty service, or rejects with the reason why it cannot. Each service has its own ports and data, so tests
 * may run in parallel. A service that you do not stop ends with the test's process, also if that is killed.
 */
export async function startService(options = {}) {
    checkOptions("startService", options, ["tier", "config", "env", "binary"]);
    const server = new ServerProcess(options);
    const { url, secret, issuer, audience } = await server.ready();
    return Object.assign(new Likes({ url, secret, issuer, audience }), { url, secret, stop: () => server.stop() });
}
/** `likectl test-server`, which runs until its standard input closes. */
class ServerProcess {
    #binary;
    #child;
    /** Resolves when the process has ended: to the reason if it has failed, or else to "". */
    #ended;
    #log = "";
    constructor({ tier, config, env, binary = "likectl" }) {
        const args = ["test-server"];
        if (config !== undefined)
            args.push("--config", config);
        if (tier !== undefined)
            args.push("--tier", String(tier));
        const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("LIKECTL_"));
        this.#binary = binary;
        this.#child = spawn(binary, args, { env: { ...Object.fromEntries(inherited), ...env } });
        this.#ended = new Promise((resolve) => {
            const advice = "install likectl with `make install` in its repository, or set the option binary";
            this.#child.on("error", (error) => resolve(`${error.message}; ${advice}`));
            this.#child.on("close", (code, signal) => resolve(code === 0 ? "" : `${binary} ended with ${signal ?? `exit code ${code}`}`));
        });
        this.#child.stderr.setEncoding("utf8").on("data", (text) => {
            this.#log += text;
        });
        // A forgotten service must not keep the test's process alive. The timer of #inTime does that during a start or a stop.
        this.#child.unref();
        for (const pipe of this.#child.stdio)
            pipe?.unref();
    }
    async ready() {
        const printed = new Promise((resolve) => createInterface(this.#child.stdout).once("line", resolve));
        const line = await this.#inTime(Promise.race([printed, this.#ended]), "start");
        if (line.startsWith('{"url":'))
            return JSON.parse(line);
        this.#child.stdin.destroy();
        const failure = await this.#inTime(this.#ended, "start");
        throw this.#error("did not start", failure || `${this.#binary} printed no address, so it may not be likectl`);
    }
    async stop() {
        this.#child.stdin.destroy();
        const failure = await this.#inTime(this.#ended, "stop");
        if (failure)
            throw this.#error("failed", failure);
    }
    /** Waits for a result, and kills the process if none comes. */
    #inTime(result, verb) {
        return new Promise((resolve, reject) => {
            const limit = setTimeout(() => {
                this.#child.kill("SIGKILL");
                reject(this.#error(`did not ${verb}`, `${this.#binary} hung for ${hangsAfter / 1000} s`));
            }, hangsAfter);
            result.then(resolve).finally(() => clearTimeout(limit));
        });
    }
    #error(what, reason) {
        return new Error(`likectl/testing: the service ${what}: ${reason}\n${this.#log}`.trim());
    }
}
