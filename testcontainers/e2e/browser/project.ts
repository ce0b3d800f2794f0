import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestInfo } from "@playwright/test";
import { buildSync } from "esbuild";
import { binary, root } from "./server";

export const packages = `${root}testcontainers/e2e/browser/app/node_modules`;

/** The folder of an application that uses likectl, with the manual's files. By default it has the packages of app/. */
export class Project {
  readonly env = { ...process.env };

  constructor(
    info: TestInfo,
    readonly folder = info.outputPath("project"),
  ) {
    mkdirSync(folder, { recursive: true });
    symlinkSync(packages, info.outputPath("node_modules"));
    this.env.PATH = `${packages}/.bin:${process.env.PATH}`;
    this.write("package.json", `{"type": "module"}`);
    this.write("likectl.yaml", this.run(binary, "config", "init", "--short"));
    const manual = ["browser", "backend"].map((page) => readFileSync(`${root}docs/${page}.md`, "utf8")).join("\n");
    for (const [, name = "", text = ""] of manual.matchAll(/^```\w+\n(?:#|\/\/|<!--) (\S+).*?\n(.*?)^```/gms)) {
      this.write(name, text);
    }
  }

  /** Puts the pinned Python and its packages on the path. */
  usePython() {
    this.env.PATH = `${dirname(this.run(`${root}testcontainers/scripts/tools.sh`, "openapi-python-client"))}:${this.env.PATH}`;
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), "utf8");
  }

  write(name: string, text: string) {
    mkdirSync(dirname(this.path(name)), { recursive: true });
    writeFileSync(this.path(name), text);
  }

  /** Runs a program in the folder and returns its standard output. */
  run(program: string, ...args: string[]): string {
    try {
      return execFileSync(program, args, {
        cwd: this.folder,
        env: this.env,
        encoding: "utf8",
        timeout: 150_000,
      }).trim();
    } catch (cause) {
      throw new Error(`${program}: ${(cause as { stdout?: string }).stdout}`, { cause });
    }
  }

  /** Installs the package from its tarball, and points the manual's files at a server. */
  install(api: string) {
    this.run("npm", "install", "--offline", "--no-audit", this.path(this.run("npm", "pack", "--silent", root)));
    for (const name of ["app/likes.ts", "app/backend.ts"])
      this.write(name, this.read(name).replace("http://127.0.0.1:8080", api));
  }

  node(module: string): string {
    return this.run("node", "--input-type=module", "--eval", module);
  }

  bundle(contents: string, platform: "browser" | "node" = "browser"): string {
    const stdin = { contents, loader: "ts", resolveDir: this.folder } as const;
    return buildSync({ stdin, platform, jsx: "automatic", bundle: true, write: false }).outputFiles[0]?.text ?? "";
  }

  /** Renders a React element, which a script defines under a name, in Node.js. */
  render(script: string, name: string): string {
    const print = `import { renderToString } from "react-dom/server"; console.log(renderToString(${name}))`;
    this.write("render.cjs", this.bundle(script + print, "node"));
    return this.run("node", "render.cjs");
  }

  /** Checks a TypeScript file and its imports, and writes their JavaScript beside them. */
  compile(name: string) {
    this.check(name, { module: "nodenext", noEmit: false });
  }

  /** Checks a TypeScript file and its imports, by default as a bundler resolves them. */
  check(name: string, options: object = { module: "preserve", noEmit: true }) {
    const compilerOptions = { strict: true, ...options, jsx: "react-jsx", types: [], skipLibCheck: true };
    this.write("tsconfig.json", JSON.stringify({ compilerOptions, files: [name] }));
    this.run(`${root}node_modules/.bin/tsc`);
  }
}
