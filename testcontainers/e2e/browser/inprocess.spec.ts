import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect } from "@playwright/test";
import { Likes } from "likectl/server";
import { freeAddress, image, root, test } from "./server";

test.skip(!process.env.LIKECTL_TEST_LONG, "runs in the nightly shard clients");

test("a Go program outside the checkout mounts the button on its own pool", async ({ page, serve }) => {
  test.slow();
  const cwd = mkdtempSync(`${tmpdir()}/likectl-app-`);
  const run = (program: string, ...args: string[]) => execFileSync(program, args, { cwd, encoding: "utf8" }).trim();
  const [address, database] = [await freeAddress(), await freeAddress()];
  const manual = readFileSync(`${root}docs/go.md`, "utf8").replace("127.0.0.1:3000", address);
  for (const [, name, text = ""] of manual.matchAll(/^```\w+\n(?:--|\/\/) (\S+)\n(.*?)^```/gms)) {
    writeFileSync(`${cwd}/${name}`, text);
  }
  const secret = randomBytes(32);
  const LIKECTL_SECRET = secret.toString("hex");
  run("go", "mod", "init", "example.com/shop");
  run("go", "mod", "edit", "-require=likectl@v0.0.0", `-replace=likectl=${root}`);
  copyFileSync(`${root}go.sum`, `${cwd}/go.sum`);
  run("go", "build", "-mod=mod", "-ldflags=-s -w");
  expect(run("go", "version", "-m", "shop")).not.toMatch(/kafka|franz|gocql|redis|sqlite/);

  const dsn = `postgres://postgres:test@${database}/postgres`;
  const flags = ["--label=likectl.test", "--env=POSTGRES_PASSWORD=test", `--publish=${database}:5432`];
  const postgres = run("docker", "run", "-d", ...flags, image("postgres:15"));
  let app: ChildProcess | undefined;
  try {
    await expect(() => run("docker", "exec", postgres, "pg_isready", "-h", "127.0.0.1")).toPass();
    run("docker", "exec", postgres, "psql", "-U", "postgres", "-c", readFileSync(`${cwd}/tables.sql`, "utf8"));
    const env = { ...process.env, DATABASE_URL: dsn, LIKECTL_SECRET };
    app = spawn("sh", ["-c", "exec ./shop > server.yaml"], { cwd, env, stdio: "inherit" });
    await expect(() => page.request.get(`http://${address}`)).toPass();
    await page.goto(`http://${address}`);
    await Promise.all([page.waitForResponse("**/v1/like"), page.getByRole("button", { name: "Like 0" }).click()]);
    await page.reload();
    await expect(page.getByRole("button", { name: "Like 1", pressed: true })).toBeVisible();

    // The binary serves the same database, and its like reaches the program's page.
    const { url } = await serve(["-c", `${cwd}/server.yaml`, "--data", cwd], {
      LIKECTL_POSTGRES_DSN: dsn,
      LIKECTL_SECRET,
    });
    await new Likes({ url, secret }).like("bob", { type: "post", id: "hello" });
    await expect(page.getByRole("button")).toHaveAccessibleName("Like 2");
  } finally {
    app?.kill();
    run("docker", "rm", "-fv", postgres);
    rmSync(cwd, { recursive: true });
  }
});
