import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { Client } from "likectl";
import { Likes } from "likectl/server";
import { test as base, freeAddress, image, likectl, site } from "./server";

const docker = (...args: string[]) => execFileSync("docker", args, { encoding: "utf8" }).trim();

/** Starts a container that is removed with the test. */
type Start = (port: number, ...args: string[]) => Promise<{ id: string; address: string }>;

const test = base.extend<{ container: Start }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern
  container: async ({}, use) => {
    const started: string[] = [];
    await use(async (port, ...args) => {
      const address = await freeAddress();
      const id = docker("run", "-d", "--label=likectl.test", `--publish=${address}:${port}`, ...args);
      started.push(id);
      return { id, address };
    });
    for (const id of started) docker("rm", "-fv", id);
  },
});

test("a visitor who arrives while Postgres is down sees counts, and a click counts", async ({
  page,
  container,
  serve,
}) => {
  const postgres = await container(5432, "--env=POSTGRES_PASSWORD=test", image("postgres:15"));
  const redis = await container(6379, image("redis:7"), "redis-server", "--protected-mode", "no");
  await expect(() => docker("exec", postgres.id, "pg_isready", "-h", "127.0.0.1")).toPass();
  const dsn = `postgres://postgres:test@${postgres.address}/postgres`;
  await likectl("schema", "up", "--dsn", dsn);
  const { url, data } = await serve(["--tier", "2"], {
    LIKECTL_POSTGRES_DSN: dsn,
    LIKECTL_REDIS_ADDRS: redis.address,
    LIKECTL_HTTP_CORS_ORIGINS: "*",
    LIKECTL_IDS_USERS: "text",
    LIKECTL_IDS_ITEMS: "text",
  });
  const likes = new Likes({ url, secret: readFileSync(`${data}/secret`) });
  const items = Array.from({ length: 6 }, () => ({ type: "post", id: crypto.randomUUID() }));
  for (const item of items) await likes.like("ann", item);
  const buttons = items.map(({ id }) => `<like-button item-type="post" item-id="${id}"></like-button>`).join("");
  const origin = await site(
    async (path) =>
      `<script src="${url}/like-button.js" data-token="${await likes.signToken(path.slice(1))}"></script>${buttons}`,
  );
  const inState = (pressed: string) => page.locator(`button[aria-pressed=${pressed}]`);
  await page.goto(`${origin}/ann`);
  await expect(inState("true")).toHaveText(items.map(() => "1"));

  docker("kill", postgres.id);
  await page.goto(`${origin}/bob`);
  await expect(inState("mixed")).toHaveText(items.map(() => "1"));
  const unknown = { counts: { likes: 1 }, mineUnknown: true, error: { error: "unavailable" } };
  expect(await likes.reactions("eve", items, ["likes"], { lenient: true })).toMatchObject(items.map(() => unknown));
  await expect(likes.reactions("eve", items, ["likes"])).rejects.toMatchObject({ status: 503 });
  const client = new Client(url, await likes.signToken("eve"));
  await expect(client.reactions(items, ["likes"])).rejects.toMatchObject({ status: 503 });

  const [saved] = await Promise.all([page.waitForResponse("**/v1/like"), page.getByRole("button").first().click()]);
  expect(saved.status()).toBe(202);
  await expect(inState("true")).toHaveCount(1);

  docker("start", postgres.id);
  await expect(inState("false")).toHaveCount(items.length - 1);
  await expect(inState("true")).toHaveText("2");
  await Promise.all([page.waitForResponse("**/v1/like"), page.getByRole("button").nth(1).click()]);
  await page.reload();
  await expect(inState("true")).toHaveText(["2", "2"]);
});
