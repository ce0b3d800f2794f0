import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, test } from "@playwright/test";
import { root } from "./server";

test("the repository installs as the SDK alone, from a git URL and from its tarball", () => {
  const work = mkdtempSync(`${tmpdir()}/likectl-npm-`);
  const run = (cwd: string, program: string, ...args: string[]) =>
    execFileSync(program, args, { cwd, encoding: "utf8" }).trim();
  try {
    // A repository of its own has the uncommitted changes too. Untracked files come and go with other tests.
    const git = ["-c", "user.name=test", "-c", "user.email=test@example.com", `--git-dir=${work}/likectl.git`];
    run(work, "git", "init", "--quiet", "--bare", "likectl.git");
    const add = [...git, "--work-tree=.", "update-index", "--add", "--remove", "-z", "--stdin"];
    execFileSync("git", add, { cwd: root, input: run(root, "git", "ls-files", "-z") });
    run(root, "git", ...git, "--work-tree=.", "commit", "--quiet", "--no-gpg-sign", "--message=all");
    const tarball = run(root, "npm", "pack", "--silent", "--pack-destination", work);

    for (const [i, source] of [`git+file://${work}/likectl.git`, `${work}/${tarball}`].entries()) {
      const app = `${work}/app${i}`;
      mkdirSync(app);
      writeFileSync(`${app}/package.json`, `{"type": "module"}`);
      run(app, "npm", "install", "--offline", "--no-audit", `--cache=${work}/cache`, source); // no tool can be fetched
      expect(readdirSync(`${app}/node_modules`).filter((name) => name[0] !== ".")).toEqual(["likectl"]);
      const files = run(`${app}/node_modules/likectl`, "find", ".", "-type", "f").split("\n");
      const others = files.filter((file) => !/^\.\/sdk\/dist\/\w+\.(js|d\.ts)$/.test(file));
      expect(others.sort()).toEqual(["./LICENSE", "./README.md", "./package.json"]);

      writeFileSync(
        `${app}/main.ts`,
        `import { configure } from "likectl";
        import type { useReactions } from "likectl/react";
        import { Likes } from "likectl/server";
        // @ts-expect-error: the types know that url is required
        const wrong = () => new Likes({});
        const likes = new Likes({ url: configure({ url: "http://127.0.0.1" }).url, secret: new Uint8Array(32) });
        console.log(await likes.signToken("ann"));`,
      );
      run(app, `${root}node_modules/.bin/tsc`, "--strict", "--skipLibCheck", "--module", "nodenext", "main.ts");
      expect(run(app, "node", "main.js")).toMatch(/^ey[\w-]+\.[\w-]+\.[\w-]+$/);
    }
  } finally {
    rmSync(work, { recursive: true });
  }
});
