import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { expect, type Page } from "@playwright/test";
import { Client } from "likectl";
import { Likes } from "likectl/server";
import { test as base, listen, site } from "./server";

interface Api {
  /** The address of a proxy before the server. */
  url: string;
  likes: Likes;
  /** The paths of the requests for views, with the body's event id. */
  sent: { path: string; event: string }[];
  /** What the proxy does: lose the next response to views, or never answer reads. */
  faults: { loseAnswer?: boolean; hangReads?: boolean };
  /** Opens a page of another origin, which collects the codes of `like-error` in `errors`. */
  open(html: string, token?: string): Promise<unknown>;
  counts(n: number): Promise<unknown[]>;
}

const post = (id: number | string) => ({ type: "post", id: `/p/${id}` });
const posts = (n: number) => Array.from({ length: n }, (_, i) => post(i));

const test = base.extend<{ api: Api }>({
  api: async ({ page, serve }, use, info) => {
    const file = info.outputPath("likectl.yaml");
    const limits = { view: [{ limit: 150, window: "24h" }] };
    const settings = { embedded: true, ids: { users: "text", items: "text" }, http: { cors: { origins: ["*"] } } };
    writeFileSync(file, JSON.stringify({ ...settings, limits, counters: { plays: { id: 10, kind: "tally" } } }));
    const server = await serve(["-c", file]);
    const secret = readFileSync(`${server.data}/secret`);
    const sent: Api["sent"] = [];
    const faults: Api["faults"] = {};
    const url = await listen(async (incoming, response) => {
      const { method, headers, url: path = "" } = incoming;
      if (path.startsWith("/v1/ws")) return void response.writeHead(400).end(); // so the page uses events at once
      const body = Buffer.concat(await incoming.toArray());
      const isView = method === "POST" && path.startsWith("/v1/view");
      if (isView) sent.push({ path, event: JSON.parse(String(body)).event_id });
      if (faults.hangReads && path === "/v1/reactions") return;
      const lose = isView && faults.loseAnswer;
      if (lose) faults.loseAnswer = false;
      const forwarded = request(server.url + path, { method, headers }, (answer) =>
        answer.pipe(response.writeHead(lose ? 502 : (answer.statusCode ?? 502), answer.headers)),
      );
      forwarded.on("error", () => response.destroy()).end(body);
    });
    const direct = new Likes({ url: server.url, secret });
    const head = `<!doctype html><script>errors = []; addEventListener("like-error", (e) => errors.push(e.detail.code))</script>`;
    await use({
      url,
      likes: new Likes({ url, secret }),
      sent,
      faults,
      open: async (html, token) => {
        const script = `<script src="${url}/like-button.js" ${token ? `data-token="${token}"` : ""}></script>`;
        return page.goto(await site(() => head + html + script));
      },
      counts: async (n) => (await direct.reactions("ann", posts(n), ["views"])).map(({ counts }) => counts.views),
    });
  },
});

const tags = (from: number, to: number) =>
  posts(to)
    .slice(from)
    .map(({ id }) => `<like-views item-type="post" item-id="${id}">views</like-views>`)
    .join("");
const gap = `<div style="height: 200vh"></div>`;
const ones = (n: number) => Array(n).fill(1);

/** Scrolls to the end, and returns once the page's observers have seen that. */
const scrollDown = (page: Page) =>
  page.evaluate(async () => {
    const last = [...document.querySelectorAll("like-views")].at(-1) as Element;
    last.scrollIntoView();
    await new Promise((seen) => new IntersectionObserver((all) => all.at(-1)?.isIntersecting && seen(0)).observe(last));
  });

/** Stops the page's timers, so that only leaving can send its views. */
const stopTimers = (page: Page) => page.evaluate("setTimeout = () => 0");

test("twenty items on screen send their views in one request", async ({ page, api }) => {
  await api.open(tags(0, 20));
  await expect(page.locator("[part=count]")).toHaveText(Array(20).fill("1"));
  await page.goto("about:blank");
  expect(api.sent.map(({ path }) => path)).toEqual(["/v1/views"]);
  expect(await api.counts(20)).toEqual(ones(20));
});

test("leaving at once loses no view", async ({ page, api }) => {
  await api.likes.setItem(post(20), { owner: "ann", visibility: "private" }); // it needs the visitor's token
  await api.open(tags(0, 1) + gap + tags(1, 21), await api.likes.signToken("ann"));
  await expect(page.locator("[part=count]")).toHaveText(["1", ...Array(20).fill("0")]);
  await stopTimers(page);
  await scrollDown(page);
  await page.goto("about:blank");
  await expect.poll(() => api.counts(21)).toEqual(ones(21));
  expect(api.sent).toHaveLength(2);
  expect(new Set(api.sent.map(({ event }) => event)).size).toBe(2);
});

test("leaving before the counts have loaded loses no view", async ({ page, api }) => {
  api.faults.hangReads = true;
  await api.open(tags(0, 20));
  await scrollDown(page);
  await page.goto("about:blank");
  await expect.poll(() => api.counts(20)).toEqual(ones(20));
  expect(api.sent).toHaveLength(1);
});

test("a hidden page sends its views", async ({ page, api }) => {
  await api.open(gap + tags(0, 3));
  await expect(page.locator("[part=count]")).toHaveText(["0", "0", "0"]);
  await stopTimers(page);
  await scrollDown(page);
  await page.evaluate(() => {
    Object.defineProperty(document, "hidden", { value: true }); // a headless browser never hides a page
    document.dispatchEvent(new Event("visibilitychange"));
  });
  await expect.poll(() => api.counts(3)).toEqual(ones(3));
});

test("a batch whose response is lost is repeated, and counts once", async ({ page, api }) => {
  api.faults.loseAnswer = true;
  const repeated = page.waitForResponse((response) => response.url().endsWith("/v1/views") && response.ok());
  await api.open(tags(0, 3));
  await repeated;
  expect(api.sent).toEqual([api.sent[0], api.sent[0]]);
  expect(await api.counts(3)).toEqual(ones(3));
  expect(await page.evaluate("errors")).toEqual([]);
});

test("a long page takes several requests, and reports the views beyond the limit", async ({ page, api }) => {
  await api.open(tags(0, 152));
  await expect.poll(() => page.evaluate("errors")).toEqual(["rate_limited", "rate_limited"]);
  expect(api.sent).toHaveLength(2);
  await expect.poll(async () => (await api.counts(152)).filter((n) => n === 1).length).toBe(150);
});

test("sendBeacon can send a batch", async ({ page, api }) => {
  await api.open("");
  const body = JSON.stringify({ items: posts(2).map(({ id }) => ({ item_type: "post", item_id: id })) });
  expect(await page.evaluate(([url, text]) => navigator.sendBeacon(`${url}/v1/views`, text), [api.url, body])).toBe(
    true,
  );
  await expect.poll(() => api.counts(2)).toEqual(ones(2));
});

test("both clients count views", async ({ api }) => {
  const items = [post(0), post("private"), post("hidden"), post(0)];
  await api.likes.setItem(post("private"), { owner: "cy", visibility: "private" });
  await api.likes.setItem(post("hidden"), { owner: "cy", counts: "hidden" });
  const outcomes = (count: number) => [
    { item: items[0], count },
    { item: items[1], error: { error: "not_found", detail: expect.any(String) } },
    { item: items[2], hidden: true },
    { item: items[0], count },
  ];
  const once = { eventId: crypto.randomUUID() };
  expect(await api.likes.views("ann", items, once)).toEqual(outcomes(1));
  expect(await new Client(api.url).views(items, once)).toEqual(outcomes(1));
  expect(await api.likes.views("ann", items, { ...once, counter: "plays" })).toEqual(outcomes(1));
  expect(api.sent).toHaveLength(3);
  expect(await api.likes.views("ann", [])).toEqual([]);
  await expect(api.likes.views("ann", posts(101))).rejects.toMatchObject({ code: "invalid" });
  await expect(api.likes.views("ann", items, { counter: "shares" })).rejects.toMatchObject({ status: 400 });

  // Signed-out visitors share the backend's address, whose limit ends within the second round.
  const crowd = Array.from({ length: 100 }, (_, i) => post(`crowd${i}`));
  for (const count of [1, 2, 3]) {
    expect(await api.likes.views(undefined, crowd)).toEqual(crowd.map((item) => ({ item, count })));
  }
  expect(await api.likes.views(undefined, items)).toEqual(outcomes(2));
});
