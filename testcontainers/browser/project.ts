import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestInfo } from "@playwright/test";
import { binary, root } from "./server";

const packages = `${root}testcontainers/browser/app/node_modules`;
let tarball: string | undefined;

/** The folder of an application that uses likectl. It has the packages of app/, and the files that the manual shows. */
export class Project {
  readonly folder: string;
  readonly env = { ...process.env };

  constructor(info: TestInfo) {
    this.folder = info.outputPath("project");
    mkdirSync(this.folder);
    symlinkSync(packages, info.outputPath("node_modules"));
    const python = dirname(this.run(`${root}testcontainers/tools.sh`, "openapi-python-client"));
    this.env.PATH = `${python}:${packages}/.bin:${process.env.PATH}`;
    this.write("package.json", `{"type": "module"}`);
    this.write("likectl.yaml", this.run(binary, "config", "init", "--short"));
    const manual = readFileSync(`${root}docs/frameworks.md`, "utf8");
    for (const [, name = "", text = ""] of manual.matchAll(/^```\w+\n(?:#|\/\/|<!--) (\S+).*?\n(.*?)^```/gms)) {
      this.write(name, text);
    }
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), "utf8");
  }

  write(name: string, text: string) {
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
    tarball ??= this.path(this.run(`${root}testcontainers/browser.sh`, "pack", this.folder));
    this.run("npm", "install", "--offline", "--no-audit", tarball);
    for (const name of ["likes.ts", "server.js"])
      this.write(name, this.read(name).replace("http://127.0.0.1:8080", api));
  }

  node(module: string): string {
    return this.run("node", "--input-type=module", "--eval", module);
  }

  /** Checks a TypeScript file and its imports, and writes their JavaScript beside them. */
  compile(name: string) {
    const compilerOptions = { strict: true, module: "nodenext", jsx: "react-jsx", types: [], skipLibCheck: true };
    this.write("tsconfig.json", JSON.stringify({ compilerOptions, files: [name] }));
    this.run(`${root}node_modules/.bin/tsc`);
  }
}
