import { readFileSync, writeFileSync } from "node:fs";
import { type Browser, expect, type Page, type Route } from "@playwright/test";
import { Likes } from "likectl/server";
import { likectl, type Server, site, test } from "./server";

const text = { LIKECTL_IDS_USERS: "text", LIKECTL_IDS_ITEMS: "text" };
const like = (page: Page, n: number) => page.getByRole("button", { name: /^Like/ }).nth(n);

async function shows(page: Page, n: number, count: number, pressed: boolean) {
  await expect(like(page, n)).toHaveAccessibleName(`Like ${count}`);
  await expect(like(page, n)).toHaveAttribute("aria-pressed", String(pressed));
}

async function visit(browser: Browser, server: Server, visitor: number): Promise<Page> {
  const page = await (await browser.newContext({ viewport: { width: 720, height: 720 } })).newPage();
  await page.goto(`${server.url}/demo?visitor=${visitor}`);
  await expect(like(page, 0)).toBeEnabled();
  return page;
}

test("the demo and the dashboard name an embedded tier's substitutes", async ({ page, serve }, info) => {
  const server = await serve(["--demo", "--tier", "5", "--embedded"]);
  const tier = "Tier 5: embedded SQLite, with substitutes for Redis, Kafka, Cassandra and MirrorMaker";
  await page.goto(`${server.url}/demo?visitor=70`);
  expect(await page.locator("main").innerText()).toContain(tier);
  await expect(page.getByText("You are visitor 70.")).toBeVisible();
  await expect(page.locator(".empty:visible")).toHaveCount(3);
  await page.waitForResponse(/changes=./);
  await like(page, 0).click();
  await expect(page.locator("#changes")).toHaveText("visitor 70 liked “Counts are live”");
  await expect(page.locator("#changes + .empty")).toBeHidden();
  await page.screenshot({ path: info.outputPath("demo.png"), fullPage: true });

  await page.goto(`${server.admin}/dashboard`);
  await expect(page.locator("#instance")).toContainText(tier);
  await expect(page.getByRole("row", { name: /(redis|kafka|cassandra) substitute/ })).toHaveCount(3);
  await page.screenshot({ path: info.outputPath("dashboard.png") });
});

test("the demo never shows old changes as the latest", async ({ page, serve }) => {
  const server = await serve(["--demo"], text);
  const likes = new Likes({ url: server.url, secret: readFileSync(`${server.data}/secret`) });
  const item = { type: "post", id: "demo-rapid-clicks" };
  for (const group of ["a", "b"]) {
    await likes.setLikes(Array.from({ length: 600 }, (_, i) => ({ user: `${group}${i}`, item })));
  }
  await expect.poll(async () => (await (await fetch(`${server.url}/demo?changes=`)).json()).more).toBe(true);

  await page.goto(`${server.url}/demo?visitor=1`);
  await page.waitForResponse(/changes=[^n]/);
  await like(page, 0).click();
  await expect(page.locator("#changes li")).toHaveText(["visitor 1 liked “Counts are live”"]);
});

test("a locked item only lets a visitor withdraw", async ({ page, serve }) => {
  const { url, data } = await serve([], { LIKECTL_HTTP_CORS_ORIGINS: "*" });
  const [likes, item] = [new Likes({ url, secret: readFileSync(`${data}/secret`) }), { type: "post", id: "1" }];
  await likes.like("7", item);
  await likes.setItem(item, { locked: true });
  expect(await likes.reactions("7", [item])).toMatchObject([{ locked: true }]);
  const token = await likectl("token", "--user", "7", "--data", data);
  const html = `<script src="${url}/like-button.js" data-token="${token}"></script>
    <like-button item-type="post" item-id="1"></like-button>`;
  await page.goto(await site(() => html));
  await expect(like(page, 0)).toHaveAttribute("part", "button locked");
  await Promise.all([page.waitForResponse(/v1\/like/), like(page, 0).click()]);
  await shows(page, 0, 0, false);
  await expect(like(page, 0)).toBeDisabled();

  await likes.setItem(item, { locked: false });
  await like(page, 0).click();
  await shows(page, 0, 1, true);
});

test("a click shows in another window, and ids stay text", async ({ browser, serve }, info) => {
  const server = await serve(["--demo"], text);
  const [one, two] = [await visit(browser, server, 1), await visit(browser, server, 2)];
  const requests: string[] = [];
  const dialogs: string[] = [];
  two.on("request", (request) => requests.push(new URL(request.url()).pathname));
  two.on("dialog", (dialog) => dialogs.push(dialog.message()));
  await two.reload();
  await shows(two, 0, 0, false);

  const clicked = Date.now();
  await like(one, 0).click();
  await like(two, 0).filter({ hasText: "1" }).waitFor();
  console.log(`the other window followed after ${Date.now() - clicked} ms`);
  await shows(one, 0, 1, true);
  await shows(two, 0, 1, false);

  await like(one, 2).focus();
  await one.keyboard.press("Space");
  await shows(two, 2, 1, false);
  await expect(two.getByText("post:<img src=x onerror=alert(1)>")).toBeVisible();
  await expect(two.locator("img")).toHaveCount(0);
  expect(dialogs).toEqual([]);
  await expect(two.locator("article small").first()).toHaveText("Liked by visitor 1");
  await expect(two.locator("#top")).toContainText("Counts are live (1)");
  await expect(two.locator("#changes")).toContainText("visitor 1 liked “Counts are live”");
  const reads = requests.filter((path) => !/demo|top|followed|view/.test(path));
  expect(reads).toEqual(["/like-button.js", "/v1/reactions"]);
  await one.screenshot({ path: info.outputPath("one.png") });
  await two.emulateMedia({ colorScheme: "dark" });
  await two.screenshot({ path: info.outputPath("two.png") });

  const same = await one.context().newPage();
  await same.goto(one.url());
  await shows(same, 0, 1, true);
  await like(one, 0).click();
  await shows(same, 0, 0, false);
  for (const headers of [{ "X-Forwarded-For": "192.0.2.1" }, { Host: "example.com" }] as Record<string, string>[]) {
    expect((await one.request.get(one.url(), { headers })).status()).toBe(403);
  }
});

test("the demo has emoji, votes, views and the best by score", async ({ browser, serve }, info) => {
  const server = await serve(["--demo"], text);
  const [one, two] = [await visit(browser, server, 1), await visit(browser, server, 2)];
  const button = (page: Page, name: string, n: number) => page.getByRole("button", { name }).nth(n);
  await button(one, "Love", 0).click();
  await expect(button(two, "Love", 0)).toHaveAccessibleName("Love 1");
  await expect(two.locator("#changes")).toContainText("visitor 1 gave 😍 to “Counts are live”");
  await button(one, "Upvote", 1).click();
  for (const page of [one, two]) await button(page, "Upvote", 0).click();
  await expect(two.locator("#best li")).toHaveText(["Counts are live (2)", "Click as fast as you can (1)"]);
  await two.screenshot({ path: info.outputPath("demo.png"), fullPage: true });
  await button(one, "Downvote", 0).click();
  await expect(two.locator("#best li")).toHaveText(["Click as fast as you can (1)"]);
  await expect(two.locator("article").first().locator("like-views")).toHaveText(["0", "2"]);

  const history = `new likectl.Client(".").history({ type: "post", id: "demo-rapid-clicks" }, { counter: "demo-score" })`;
  expect(await two.evaluate(`${history}.then(({ days }) => days[28].count + days[29].count)`)).toBe(1);
});

test("rapid clicks and errors end right", async ({ browser, serve }) => {
  const server = await serve(["--demo"]);
  const [one, two] = [await visit(browser, server, 1), await visit(browser, server, 2)];
  await like(two, 1).click();
  await shows(one, 1, 1, false);
  const shownId = await two.locator("#user").innerText();
  const found = await likectl("user", shownId, "--admin", server.admin, "--data", server.data, "--output", "json");
  expect(JSON.parse(found).recent).toMatchObject([{ counter: "likes" }]);

  // The first request waits until all clicks are made, so the button has only its own guess to show.
  let release = () => {};
  const gate = new Promise<void>((resolve) => {
    release = resolve;
  });
  await one.route("**/v1/like*", (route) => gate.then(() => route.continue()));
  for (let i = 1; i <= 20; i++) {
    await like(one, 1).click();
    await shows(one, 1, 1 + (i % 2), i % 2 === 1);
  }
  const undone = one.waitForResponse((response) => response.request().method() === "DELETE");
  release();
  expect(await (await undone).json()).toMatchObject({ count: 1, user_liked: false });
  await like(one, 1).click({ clickCount: 21 });
  await shows(one, 1, 2, true);
  await shows(two, 1, 2, true);

  await one.route("**/v1/like*", (route) => route.fulfill({ status: 429, json: { error: "rate_limited" } }));
  await Promise.all([one.waitForResponse("**/v1/reactions"), like(one, 0).click()]);
  await expect(one.getByRole("status").first()).toHaveText("Too many clicks. Try again shortly.");
  await shows(one, 0, 0, false);

  // The like is applied, but every response is lost.
  await one.route("**/v1/like*", (route) => route.fetch().then(() => route.abort()));
  const reread = new Promise<Route>((resolve) => one.route("**/v1/reactions", resolve, { times: 1 }));
  await like(one, 0).click();
  await expect(one.getByRole("status").first()).toHaveText("Not saved. Try again.");
  await (await reread).continue();
  await shows(one, 0, 1, true);
  await expect(one.getByRole("status").first()).toBeEmpty();
});

test("one script tag on another origin, with votes that exclude each other", async ({ page, serve }, info) => {
  const file = info.outputPath("votes.yaml");
  const vote = (id: number) => ({ id, kind: "set", group: "vote" });
  const settings = { embedded: true, counters: { up: vote(10), down: vote(11) }, http: { cors: { origins: ["*"] } } };
  writeFileSync(file, JSON.stringify(settings));
  const server = await serve(["-c", file]);
  const html = `<!doctype html><script src="${server.url}/like-button.js"></script>
    <like-button item-type="post" item-id="1" counter="up" label="Like up"></like-button>
    <like-button item-type="post" item-id="1" counter="down" label="Like down"></like-button>`;
  await page.goto(await site(() => html));
  await like(page, 0).click();
  await expect(page.getByRole("status").first()).toHaveText("Sign in first.");

  const token = await likectl("token", "--user", "7", "--data", server.data);
  await page.evaluate(`likectl.configure({ token: async () => "${token}" }); 0`);
  await like(page, 0).click();
  await expect(like(page, 0)).toHaveAccessibleName("Like up 1");
  await like(page, 1).click();
  await expect(like(page, 0)).toHaveAccessibleName("Like up 0");
  const counts = `${server.url}/v1/count?item_type=post&item_id=1&counter_types=up,down`;
  await expect.poll(async () => (await (await page.request.get(counts)).json()).counts).toEqual({ up: 0, down: 1 });

  const backend = await likectl("token", "--user", "1", "--scope", "service", "--data", server.data);
  await page.request.put(`${server.url}/v1/items`, {
    headers: { Authorization: `Bearer ${backend}` },
    data: { item_type: "post", item_id: "1", counts: "hidden" },
  });
  await expect(like(page, 1)).toHaveAccessibleName("Like down");
});
