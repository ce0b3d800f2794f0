// The button's messages on a phone: where they are, how they look, and what gets a tap on them.
import { readFileSync } from "node:fs";
import { expect, type Locator, type Page } from "@playwright/test";
import { Likes } from "likectl/server";
import { test as base, type Server, site } from "./server";

interface Phone {
  server: Server;
  likes: Likes;
  /** Opens a page as user 7. */
  open(body: string): Promise<void>;
}

const test = base.extend<{ phone: Phone }>({
  phone: async ({ page, serve }, use) => {
    const server = await serve(["--demo"], { LIKECTL_HTTP_CORS_ORIGINS: "*" });
    const likes = new Likes({ url: server.url, secret: readFileSync(`${server.data}/secret`) });
    const head = `<!doctype html><meta name="viewport" content="width=device-width, initial-scale=1">
      <script src="${server.url}/like-button.js" data-token="${await likes.signToken("7")}"></script>
      <style>body { margin: 0; font: 14px sans-serif }</style>`;
    const open = async (body: string) => {
      await page.goto(await site(() => head + body));
      await expect(page.locator("like-button button").first()).toBeEnabled();
    };
    await use({ server, likes, open });
  },
});

test.use({ viewport: { width: 375, height: 667 }, hasTouch: true, isMobile: true });

const post = (id: number) => ({ type: "post", id: String(id) });
const tag = (id: number, counter = "likes") =>
  `<like-button item-type="post" item-id="${id}" counter="${counter}"></like-button>`;
const rows = (row: (id: number) => string) => Array.from({ length: 30 }, (_, i) => row(i + 1)).join("");
const messages = (page: Page) => page.locator("[part=status]:not(:empty)");
const boxes = (all: Locator) => all.evaluateAll((each) => each.map((e) => e.getBoundingClientRect().toJSON()));

/** Taps with a finger, whatever is there. */
async function tap(target: Locator) {
  const [box] = await boxes(target);
  await target.page().touchscreen.tap(box.x + box.width / 2, box.y + box.height / 2);
}

/** Whether all of a message is on screen and on top. */
const isLegible = (message: Locator) =>
  message.evaluate((element) => {
    const { left, right, top, bottom } = element.getBoundingClientRect();
    const root = element.getRootNode() as ShadowRoot;
    const corners = [left + 4, right - 4].flatMap((x) => [top + 4, bottom - 4].map((y) => root.elementFromPoint(x, y)));
    return corners.every((hit) => hit === element);
  });

/** The controls and other messages that a message overlaps. */
async function covered(message: Locator): Promise<DOMRect[]> {
  const [own] = await boxes(message);
  const others = await boxes(message.page().locator("button, a, input, [part=status]:not(:empty)"));
  const overlapping = others.filter(
    (box) => box.left < own.right && box.right > own.left && box.top < own.bottom && box.bottom > own.top,
  );
  overlapping.splice(
    overlapping.findIndex((box) => box.x === own.x && box.y === own.y),
    1,
  );
  return overlapping;
}

const list = rows((id) => `<div>${tag(id)} <a href="/other">Post ${id}</a></div>`);
const layouts = {
  demo: "",
  "dense list": list,
  card: rows(
    (id) => `<div style="overflow: hidden; contain: paint; transform: scale(1); margin: 8px; border: 1px solid">
      <p>Post ${id}</p>${tag(id)}${tag(id, "saves")}<button>Share</button></div>`,
  ),
  table: `<table style="width: 100%; border-collapse: collapse">${rows(
    (id) => `<tr><td><input type="checkbox"><td>The post with the number ${id}
      <td style="overflow: hidden; width: 1px">${tag(id)}<td style="width: 1px">${tag(id, "saves")}`,
  )}</table>`,
  "fixed bar": `<nav style="position: fixed; inset: auto 0 0; overflow: hidden; background: white">
    ${tag(40)}${tag(40, "saves")}<input></nav>${list}`,
};

for (const [name, body] of Object.entries(layouts)) {
  test(`${name}: a message covers no control, and a tap on it repeats the click`, async ({ page, phone }, info) => {
    if (body) await phone.open(body);
    else await page.goto(`${phone.server.url}/demo?visitor=1`);
    const buttons = page.locator("like-button button");
    await expect(buttons.first()).toBeEnabled();
    const before = await boxes(page.locator("like-button"));

    const restart = await phone.server.kill();
    await tap(buttons.first());
    await expect(messages(page)).toHaveText(["Not saved. Try again."]);
    await page.screenshot({ path: info.outputPath("message.png") });
    expect.soft(await covered(messages(page))).toEqual([]);
    expect.soft(await isLegible(messages(page))).toBe(true);
    expect.soft(await boxes(page.locator("like-button"))).toEqual(before);

    await restart();
    await Promise.all([page.waitForResponse("**/v1/like"), tap(messages(page))]);
    await expect(buttons.first()).toHaveAttribute("aria-pressed", "true");
    await expect(page.locator("[aria-pressed=true]")).toHaveCount(1);
    await expect(messages(page)).toHaveCount(0);
  });
}

test("messages avoid each other, follow their buttons, and give way to the page", async ({ page, phone }) => {
  await phone.open(`<div id="box" style="height: 300px; overflow: auto">${list}</div><p>Some text</p>`);
  await page.route("**/v1/like", (route) => route.fulfill({ status: 429, json: { error: "rate_limited" } }));
  for (const n of [3, 4]) await tap(page.getByRole("button").nth(n));
  await expect(messages(page)).toHaveCount(2);
  for (const message of await messages(page).all()) expect(await covered(message)).toEqual([]);

  const first = messages(page).first();
  const [{ y }] = await boxes(first);
  await page.evaluate("box.scrollTop = 60");
  await expect.poll(async () => (await boxes(first))[0].y).toBeLessThan(y);
  await page.evaluate("box.scrollTop = 500");
  await expect.poll(() => isLegible(first)).toBe(false);
  await page.evaluate("box.scrollTop = 0");
  await expect.poll(() => isLegible(first)).toBe(true);

  await page.keyboard.press("Escape");
  expect(await isLegible(first)).toBe(false);
  await tap(page.getByRole("button").nth(3));
  await expect.poll(() => isLegible(first)).toBe(true);
  await tap(page.getByText("Some text"));
  await expect.poll(() => isLegible(first)).toBe(false);
});

test("where links fill the screen, a tap on a message follows none, and changes no like", async ({ page, phone }) => {
  await phone.open(rows((id) => `<a href="/other" style="display: block">${tag(id)} Post ${id}</a>`));
  const address = page.url();
  phone.server.freeze();
  await tap(page.getByRole("button").first());
  await expect(messages(page)).toHaveText(["Saving…"]);

  await tap(messages(page));
  await expect.poll(() => isLegible(messages(page))).toBe(false);
  expect(page.url()).toBe(address);
  await expect(page.getByRole("button").first()).toHaveAttribute("aria-pressed", "true");
  await expect(page.locator("[aria-pressed=true]")).toHaveCount(1);
});

test("a tap on the message of a like that was taken back does not like", async ({ page, phone }) => {
  await phone.open(list);
  const restart = await phone.server.kill();
  await page.getByRole("button").first().dblclick();
  await expect(messages(page)).toHaveText(["Not saved. Try again."]);

  await page.route("**/v1/reactions", () => {}); // a read would remove the message
  await restart();
  const [request] = await Promise.all([page.waitForRequest("**/v1/like*"), tap(messages(page))]);
  expect(request.method()).toBe("DELETE");
});

test("a tap on a deleted, private or locked post says why it does nothing", async ({ page, phone }) => {
  await phone.likes.deleteItem(post(2));
  await phone.likes.setItem(post(3), { owner: "8", visibility: "private" });
  await phone.likes.setItem(post(4), { locked: true });
  await phone.open(
    `${list}<script>errors = []; addEventListener("like-error", (e) => errors.push(e.detail.status))</script>`,
  );
  await expect(messages(page)).toHaveCount(0);

  for (const n of [1, 2, 3]) await tap(page.getByRole("button").nth(n));
  const gone = "This is no longer available.";
  await expect(messages(page)).toHaveText([gone, gone, "This is locked."]);
  expect(await page.evaluate("errors")).toEqual([404, 404, 403]);

  await phone.likes.setItem(post(4), { locked: false });
  await expect(messages(page)).toHaveText([gone, gone]);

  await page.evaluate(`addEventListener("like-error", (event) => event.preventDefault())`);
  await tap(page.getByRole("button").nth(1));
  await expect(messages(page)).toHaveText([gone]);
});

test("a message is as large as small text, and dark on a dark site", async ({ page, phone }) => {
  await phone.open(`<body style="background: #111; color: #eee">${list}`);
  await phone.server.kill();
  await tap(page.getByRole("button").first());
  await expect(messages(page)).toHaveCount(1);

  const style = await messages(page).evaluate((message) => {
    const { fontSize, color, backgroundColor } = getComputedStyle(message);
    return { fontSize, color, backgroundColor };
  });
  expect(style).toEqual({ fontSize: "14px", color: "rgb(255, 255, 255)", backgroundColor: "rgb(34, 34, 34)" });
});
