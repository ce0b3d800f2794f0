import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { expect } from "@playwright/test";
import { Client } from "likectl";
import { Likes } from "likectl/server";
import { test as base, listen, site } from "./server";

const config = `embedded: true
ids: {users: text, items: text}
counters: {up: {id: 10, kind: set, group: vote, weight: 1}, down: {id: 11, kind: set, group: vote, weight: -1}}
redis: {timeout: 5s}
kafka: {partitions: 2, stripes: 2, timeout: 30s}`;

/** `start` serves an embedded tier. */
const test = base.extend<{ start: (...args: string[]) => Promise<{ url: string; secret: Uint8Array }> }>({
  start: async ({ serve }, use, info) => {
    const file = info.outputPath("likectl.yaml");
    writeFileSync(file, config);
    await use(async (...args) => {
      const { url, data } = await serve(["-c", file, ...args], { LIKECTL_HTTP_MIN_VERSION_WAIT: "1s" });
      return { url, secret: readFileSync(`${data}/secret`) };
    });
  },
});

const post = (id: string | number) => ({ type: "post", id: `/ü/${id}` });

for (const tier of ["2", "3", "4"]) {
  test(`both clients read their own likes at tier ${tier}`, async ({ start }) => {
    const { url, secret } = await start("--tier", tier);
    const likes = new Likes({ url, secret });
    const visitor = new Client(url, await likes.signToken("cy"));
    for (let i = 0; i < 10; i++) {
      await likes.reactions("ann", [post(i)]); // which the caches now hold
      await likes.like("ann", post(i));
      await likes.like("bob", post(i));
      await likes.like("ann", post(i), "up");
      expect(await likes.reactions(undefined, [post(i)])).toMatchObject([{ counts: { likes: 2, vote: 1 } }]);
      await likes.like("ann", post(i), "down");
      await likes.unlike("bob", post(i));
      expect(await likes.reactions("ann", [post(i)])).toMatchObject([{ counts: { likes: 1, up: 0, vote: -1 } }]);

      const own = post(`own${i}`);
      for (const counter of ["likes", "up", "down"]) await visitor.set(own, true, counter);
      expect((await visitor.reactions([own])).counts).toMatchObject({ [`post:${own.id}`]: { likes: 1, vote: -1 } });
    }
  });
}

for (const tier of ["2", "3", "4"]) {
  test(`the lists of both clients have their own likes at tier ${tier}`, async ({ start }) => {
    const { url, secret } = await start("--tier", tier);
    const likes = new Likes({ url, secret });
    const visitor = new Client(url, await likes.signToken("cy"));
    const newest = { order: "latest", limit: 1 } as const;
    for (let i = 0; i < 10; i++) {
      await likes.like("ann", post(i));
      expect((await likes.likedPage("ann", newest)).entries).toMatchObject([{ item_id: post(i).id }]);
      await visitor.set(post(i), true);
      expect((await visitor.likedPage(newest)).entries).toMatchObject([{ item_id: post(i).id }]);
      await visitor.set(post(i), false);
      expect((await visitor.likersPage(post(i))).entries).toMatchObject([{ user_id: "ann" }]);
      await likes.like("bob", post(i));
      expect(await likes.reactions("ann", [post(i)], ["likes"], { likers: 1 })).toMatchObject([{ likers: ["bob"] }]);
    }
  });
}

test("likers that fail with tokens are read without, and the counts stay", async ({ start }) => {
  const likes = new Likes(await start("--tier", "3", "--roles", "api")); // without an aggregator, no list catches up
  await likes.like("ann", post(0));
  expect(await likes.reactions("ann", [post(0)], ["likes"], { likers: 2 })).toEqual([
    { item: post(0), counts: { likes: 1 }, mine: ["likes"], hidden: false, likers: [] },
  ]);
});

test("a read sends up to 16 tokens, and what fails with them is read again without", async ({ start }) => {
  const { url, secret } = await start("--tier", "3", "--roles", "api"); // without an aggregator, no list catches up
  let sent: number[] = [];
  let fault: "none" | "secret" | "item" = "none";
  const proxy = await listen((incoming, response) => {
    const { method, headers, url: path = "" } = incoming;
    const tokens = headers["like-min-version"]?.toString().split(",") ?? [];
    sent.push(tokens.length);
    if (tokens.length > 0 && fault === "item") {
      const errors = { "post:/ü/0": { error: "version_not_reached" } };
      const counts = { "post:/ü/1": { likes: 7 }, "post:/ü/2": { likes: 7 } };
      response.end(JSON.stringify({ counts, errors, mine: { "post:/ü/1": [] }, mine_unknown: ["post:/ü/2"] }));
      return;
    }
    if (tokens.length > 0 && fault === "secret") headers["like-min-version"] = "another";
    const forwarded = request(url + path, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    forwarded.on("error", () => response.destroy());
    incoming.pipe(forwarded);
  });
  const likes = new Likes({ url: proxy, secret });
  const items = Array.from({ length: 20 }, (_, i) => post(i));
  for (const item of items) await likes.like("ann", item);

  sent = [];
  const page = await likes.reactions("ann", items, ["likes"]);
  expect(page.map(({ counts }) => counts.likes)).toEqual([...Array(4).fill(0), ...Array(16).fill(1)]);
  await likes.reactions("ann", [post("other")]);
  expect(await likes.likers("ann", post(0)).next()).toMatchObject({ done: true });
  expect(sent).toEqual([16, 0, 1, 0]);

  fault = "secret";
  expect(await likes.reactions("ann", [post(0)])).toMatchObject([{ mine: ["likes"], error: undefined }]);
  fault = "item";
  expect(await likes.reactions("ann", items.slice(0, 3), ["likes"])).toMatchObject([
    { counts: { likes: 0 }, mine: ["likes"], error: undefined },
    { counts: { likes: 7 }, mine: [], error: undefined },
    { counts: { likes: 0 }, mine: ["likes"], error: undefined },
  ]);
});

test("the token of an accepted write goes only with its user's reads", async () => {
  const sent: unknown[] = [];
  const url = await listen(({ url: path, headers }, response) => {
    if (path === "/v1/like") return response.writeHead(202, { "Like-Version": "late" }).end(`{"status":"accepted"}`);
    sent.push(headers["like-min-version"]);
    response.end(`{"counts":{}}`);
  });
  const likes = new Likes({ url, secret: new Uint8Array(32) });
  await likes.like("ann", post(1));
  for (const viewer of ["ann", "bob", undefined]) await likes.reactions(viewer, [post(1)]);
  expect(sent).toEqual(["late", undefined, undefined]);
});

test("a live count that lags does not take a click back", async ({ page, serve }, info) => {
  const file = info.outputPath("likectl.yaml");
  writeFileSync(file, `${config}\nhttp: {cors: {origins: ["*"]}}`);
  const { url, data } = await serve(["-c", file, "--tier", "3", "--roles", "api"]); // nothing counts the likes
  const token = await new Likes({ url, secret: readFileSync(`${data}/secret`) }).signToken("ann");
  const origin = await site(
    () => `<script src="${url}/like-button.js" data-token="${token}"></script>
      <like-button item-type="post" item-id="a"></like-button>`,
  );
  const button = page.getByRole("button");
  const live = page.waitForEvent("websocket").then((socket) => socket.waitForEvent("framereceived"));
  await Promise.all([live, page.goto(origin)]);
  await expect(button).toHaveAttribute("aria-pressed", "false");

  await Promise.all([page.waitForResponse("**/v1/like"), button.click()]);
  await page.waitForTimeout(6000); // longer than the usual lag, during which live counts are ignored anyway
  await expect(button).toHaveAttribute("aria-pressed", "true");
  expect(await button.innerText()).toBe("1");
});
