import { expect, type Page } from "@playwright/test";
import { Line } from "./line";
import { test } from "./server";

const firstPost = (page: Page) => page.getByRole("article").first();
const button = (page: Page, name: string) => firstPost(page).getByRole("button", { name });
const messages = (page: Page) => firstPost(page).locator("[part=status]:not(:empty)");
const places = (page: Page) =>
  page.locator("like-button").evaluateAll((all) => all.map((e) => e.getBoundingClientRect().toJSON()));

test("a click that waits is pending, and then saved", async ({ page, serve }) => {
  const server = await serve(["--demo"]);
  await page.goto(`${server.url}/demo?visitor=1`);
  await expect(button(page, "Like 0")).toBeEnabled();

  const resume = server.freeze();
  await button(page, "Like").click();
  await expect(messages(page)).toHaveCount(0);
  await expect(messages(page)).toHaveText(["Saving…"]);
  await expect(button(page, "Like 1")).toHaveAttribute("part", "button pending");
  await expect(button(page, "Like 1")).toHaveAttribute("aria-pressed", "true");

  await resume();
  await expect(messages(page)).toHaveCount(0);
  await expect(button(page, "Like 1")).toHaveAttribute("part", "button");
});

test("each click that is not saved says so, and no button moves", async ({ page, serve }, info) => {
  const server = await serve(["--demo"]);
  await page.goto(`${server.url}/demo?visitor=1`);
  await expect(button(page, "Like 0")).toBeEnabled();
  const before = await places(page);

  await server.kill();
  for (const name of ["Like", "Save", "Upvote"]) await button(page, name).click();
  await expect(messages(page)).toHaveText(Array(3).fill("Not saved. Try again."));
  expect(await places(page)).toEqual(before);
  await page.screenshot({ path: info.outputPath("not-saved.png") });
});

test("a later vote removes the message of a failed one", async ({ page, serve }) => {
  const server = await serve(["--demo"]);
  await page.goto(`${server.url}/demo?visitor=1`);
  await Promise.all([page.waitForResponse("**/v1/like"), button(page, "Upvote").click()]);

  await page.route("**/v1/like", (route) => route.abort());
  await button(page, "Downvote").click();
  await expect(messages(page)).toHaveText(["Not saved. Try again."]);

  await page.unrouteAll();
  await button(page, "Upvote").click();
  await expect(messages(page)).toHaveCount(0);
});

test("after a failed first read, a click counts and loads all buttons", async ({ page, serve }) => {
  const server = await serve(["--demo"]);
  await page.clock.install();
  await page.route("**/v1/**", (route) => route.abort());
  await page.goto(`${server.url}/demo?visitor=1`);
  await button(page, "Like").click();
  await expect(messages(page)).toHaveText(["Not saved. Try again."]);

  // The page's own retries become too rare to help.
  for (let i = 0; i < 8; i++) {
    await page.clock.fastForward(30_000);
    await page.waitForTimeout(100);
  }
  await page.unrouteAll();
  await button(page, "Like").click();
  await expect(button(page, "Like 1")).toHaveAttribute("aria-pressed", "true", { timeout: 5000 });
  await expect(page.getByRole("article").last().getByRole("button", { name: "Like 0" })).toBeVisible({ timeout: 5000 });
  await expect(messages(page)).toHaveCount(0);
});

test("a page that is reloaded while it saves ends with the stored state", async ({ page, serve }) => {
  const server = await serve(["--demo"]);
  const line = await new Line(server.url).listen();
  await page.goto(`${line.url}/demo?visitor=1`);
  await expect(button(page, "Like 0")).toBeEnabled();

  line.keepNextWrite = { data: [], hungUp: false };
  await button(page, "Like").click();
  await expect(messages(page)).toHaveText(["Saving…"]);

  // The new page's read overtakes the write that the old one sends as it leaves.
  const last = { data: [], hungUp: false };
  line.keepNextWrite = last;
  await page.reload();
  await expect(button(page, "Like 0")).toBeEnabled();
  await expect.poll(() => last.data.length).toBeGreaterThan(0);
  await line.deliver(last);
  await expect(button(page, "Like 1")).toHaveAttribute("aria-pressed", "true");
});

test("a superseded click shows the stored state, and is not sent again", async ({ page, serve }) => {
  const server = await serve(["--demo"]);
  await page.goto(`${server.url}/demo?visitor=1`);
  await Promise.all([page.waitForResponse("**/v1/like"), button(page, "Upvote").click()]);

  let writes = 0;
  await page.route("**/v1/reactions", () => {}); // the response alone must be enough
  await page.route("**/v1/like*", (route) => {
    writes++;
    const stored = route.request().method() === "DELETE";
    const state = route.request().postData()?.includes("saves") ? "user_saved" : "user_liked";
    return route.fulfill({ json: { status: "superseded", count: 5, [state]: stored } });
  });
  for (const name of ["Like", "Save", "Downvote", "Upvote"]) {
    await button(page, name).click();
    await expect(button(page, `${name} 5`)).toHaveAttribute("aria-pressed", String(name === "Upvote"));
  }
  expect(writes).toBe(4);
  await expect(messages(page)).toHaveCount(0);
});

test("a write is sent again after 30 seconds", async ({ page, serve }) => {
  const server = await serve(["--demo"]);
  await page.clock.install();
  await page.goto(`${server.url}/demo?visitor=1`);
  await page.route("**/v1/like", () => {}, { times: 1 });
  await Promise.all([page.waitForRequest("**/v1/like"), button(page, "Like").click()]);

  await Promise.all([page.waitForResponse("**/v1/like", { timeout: 10_000 }), page.clock.fastForward(30_000)]);
});

test("a click does not cancel another user's in the same browser", async ({ page, serve }) => {
  const server = await serve(["--demo"]);
  const other = await page.context().newPage();
  await page.goto(`${server.url}/demo?visitor=1`);
  await other.goto(`${server.url}/demo?visitor=2`);

  // The first vote is on its way until the second is saved.
  let second: Promise<unknown> | undefined;
  await page.route("**/v1/like", async (route) => {
    second ??= Promise.all([other.waitForResponse("**/v1/like"), button(other, "Downvote").click()]);
    await second;
    await route.continue();
  });
  await button(page, "Upvote").click();
  await expect(button(other, "Upvote 1")).toBeVisible();
  await expect(button(page, "Upvote 1")).toHaveAttribute("aria-pressed", "true");
  await expect(button(page, "Downvote 1")).toHaveAttribute("aria-pressed", "false");
});
